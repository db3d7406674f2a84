package lancedb_test

import (
	"net/http"
	"testing"
)

func TestNoTargetFieldIsIgnored(t *testing.T) {
	c := serve(t)
	for route, rest := range map[string]string{
		"describe": "", "exists": "", "index/list": "", "index/id_btree/stats": "", "index/id_btree/drop": "",
		"create_index": `"column":"id",`, "create_scalar_index": `"column":"id",`,
	} {
		path, plain := "/v1/table/indexed/"+route, `{`+rest+`"branch":null}`
		for _, f := range [][3]string{
			{"branch", "dev", `"dev"`}, {"tag", "v1", `"v1"`}, {"version", "1", "1"}, {"version", "0", "0"}, {"id", "typed", `["typed"]`},
			{"index_name", "other", `"other"`}, {"Branch", "dev", `"dev"`}, {"as_of", "9", `{"time":9}`},
		} {
			c.want(path+"?"+f[0]+"="+f[1], plain, 400, f[0])
			c.want(path+"/", `{`+rest+`"`+f[0]+`":`+f[2]+`}`, 400, f[0])
		}
		c.want(path+"?branch=main&branch=dev", plain, 400, "branch")
		c.want(path+"?branch=a;b", plain, 400, "query")
		c.want(path+"/", `{`+rest+`"database":"other"}`, 400, "two values for database")
		c.header = http.Header{"X-Lancedb-Database-Prefix": {"team"}}
		c.want(path+"/", plain, 400, "database prefix")
		c.header = nil
	}
	c.want("/v1/table?namespace=shop", "", 400, "namespace")
	c.want("/v1/transaction/1/describe", `{"id":["2"]}`, 400, "two values for id")
	c.want("/v1/jobs/cancel?job_id=2", `{"job_id":"1"}`, 400, "job_id")
	c.want("/v1/jobs/list", `{"table_ref":{"db_name":"other","table_id":{"table_name":"typed"}}}`, 400, "two values for database")
	c.want("/v1/jobs/list", `{"table_ref":{"branch":"dev","table_id":{"table_name":"typed"}}}`, 400, "branch")
	c.want("/v1/jobs/list", `{"database":"lake"}`, 200, `"jobs":[]`)

	// Fields that name the target that is served anyway.
	c.want("/v1/table/lake$typed/index/list", `{"id":["lake","typed"],"branch":"main","tag":null,"version":1}`, 200, "indexes")
	c.want("/v1/table/typed/describe", `{"id":["lake","typed"]}`, 200, "location")
	c.want("/v1/table/lake$typed/describe", `{"id":["typed"]}`, 200, "location")
	c.want("/v1/table/lake.typed/create_index?delimiter=.", `{"id":["lake","typed"],"branch":"main","column":"id"}`, 200, `"job_id":"1"`)
	c.want("/v1/namespace/:/list?delimiter=:", "", 200, `["lake"]`)
}
