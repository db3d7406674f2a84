//go:build real

package real

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// dynamoItem maps the name of an attribute to its type and value.
type dynamoItem map[string]map[string]any

func (i dynamoItem) version() int {
	text, _ := i["version"]["N"].(string)
	n, _ := strconv.Atoi(text)
	return n
}

// dynamoDB answers the calls that Lance makes to commit one table.
type dynamoDB struct {
	mu     sync.Mutex
	items  map[int]dynamoItem // by version
	newest int
}

func (d *dynamoDB) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Item, Key           dynamoItem
		ConditionExpression string
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	out := map[string]any{}
	switch _, call, _ := strings.Cut(r.Header.Get("X-Amz-Target"), "."); call {
	case "DescribeTable":
		out["Table"] = json.RawMessage(`{
			"AttributeDefinitions":[{"AttributeName":"base_uri","AttributeType":"S"},{"AttributeName":"version","AttributeType":"N"}],
			"KeySchema":[{"AttributeName":"base_uri","KeyType":"HASH"},{"AttributeName":"version","KeyType":"RANGE"}]}`)
	case "GetItem":
		out["Item"] = d.items[in.Key.version()]
	case "Query":
		if d.newest > 0 {
			out["Items"] = []dynamoItem{d.items[d.newest]}
		}
	case "PutItem":
		version := in.Item.version()
		if exists := d.items[version] != nil; exists == strings.Contains(in.ConditionExpression, "attribute_not_exists") {
			http.Error(w, `{"__type":"ConditionalCheckFailedException"}`, http.StatusBadRequest)
			return
		}
		d.items[version], d.newest = in.Item, max(d.newest, version)
	default:
		http.Error(w, `{"__type":"UnknownOperationException"}`, http.StatusBadRequest)
		return
	}
	if err := json.NewEncoder(w).Encode(out); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// After each kind of job, a writer that commits through DynamoDB sees its result and goes on writing.
func TestDynamoDB(t *testing.T) {
	t.Parallel()
	s3, server := programs.LaunchS3(t), httptest.NewServer(&dynamoDB{items: map[int]dynamoItem{}})
	t.Cleanup(server.Close)
	tb := &table{t: t, folder: t.TempDir(), address: "s3+ddb://bucket/db/items.lance?ddbTableName=commits"}
	tb.lanceEnv = append(s3.Env(), "DYNAMODB_ENDPOINT="+server.URL, "AWS_EC2_METADATA_DISABLED=true")
	run := func(args ...string) {
		t.Helper()
		if code := tb.lancemaster(args...); code != committed {
			t.Fatalf("%v ended with exit code %d", args, code)
		}
	}
	tb.lance("make", "400")
	tb.up()
	run(append([]string{"catalog", "create", "lake", "s3+ddb://bucket/db?ddbTableName=commits", "--option", "dynamodb_endpoint=" + server.URL}, s3.Options()...)...)
	tb.lanceEnv = append(tb.lanceEnv, tb.env...)
	tb.script(`
import http.client, json
master = http.client.HTTPConnection(os.environ["LANCEMASTER_ADDR"])
master.request("POST", "/v1/table/lake$items/describe", "{}", {"Content-Type": "application/json"})
told = json.load(master.getresponse())
assert told["location"] == uri and told["storage_options"]["dynamodb_endpoint"], told
`)
	run("index", "create", "lake/items", "id", "--wait")
	tb.lance("append", "2")
	run("table", "optimize", "lake/items", "--wait")
	run("table", "compact", "lake/items", "--wait")
	programs.Eventually(t, patience, func() string {
		run("table", "cleanup", "lake/items", "--older-than", "1s", "--fresh-handles", "--wait")
		if tb.health().Versions != 1 {
			return "there are old versions"
		}
		return ""
	})
	tb.lance("append", "1")
	if l := tb.look("id_idx"); l.Rows != 700 || l.Covered != 600 || !l.Used || l.Results != 1 {
		t.Errorf("the writer sees %+v", l)
	}
}
