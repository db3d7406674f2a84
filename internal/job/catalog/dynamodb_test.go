package catalog_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
)

func TestDynamoDBCatalogs(t *testing.T) {
	const through = "s3+ddb://b/db/t?ddbTableName=commits"
	for _, c := range []struct {
		root, option string
		level        int32
		want         string // the address that backends get, or the refusal
	}{
		{"s3://b/db", "region", 1, "s3://b/db/t"},
		{"s3://b/db", "ddbTableName", 2, through},
		{"s3+ddb://b/db", "ddbTableName", 2, through},
		{"S3+DDB://b/db?ddbTableName=commits", "dynamodb_endpoint", 2, through},
		{"s3+ddb://b/db", "region", 2, "names no DynamoDB table"},
		{"s3+ddb://b/db?ddbTableName=commits&x=1", "region", 2, "3 to 255"},
		{"s3://b/db", "ddb_table_name", 2, "would bypass DynamoDB"},
		{"gs://b/db", "ddbTableName", 2, "only tables on S3"},
		{"s3://b/db", "ddbTableName", 1, "needs feature level 2"},
	} {
		cat, options := catalog.Catalog{Root: c.root, Options: []catalog.Option{{Key: c.option, Value: "commits"}}}, map[string]string{}
		refusal := cat.NormalizeDynamoDB(c.level)
		for _, o := range cat.Options {
			options[o.Key] = o.Value
		}
		got := catalog.CommitURI(cat.Root+"/t", options)
		if refusal != nil {
			got = refusal.Message
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
