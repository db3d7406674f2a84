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
		want         string // the address that backends get, or the refusal
	}{
		{"s3://b/db", "region", "s3://b/db/t"},
		{"s3://b/db", "ddbTableName", through},
		{"s3+ddb://b/db", "ddbTableName", through},
		{"S3+DDB://b/db?ddbTableName=commits", "dynamodb_endpoint", through},
		{"s3+ddb://b/db", "region", "names no DynamoDB table"},
		{"s3+ddb://b/db?ddbTableName=commits&x=1", "region", "3 to 255"},
		{"s3://b/db", "ddb_table_name", "would bypass DynamoDB"},
		{"gs://b/db", "ddbTableName", "only tables on S3"},
	} {
		cat, options := catalog.Catalog{Root: c.root, Options: []catalog.Option{{Key: c.option, Value: "commits"}}}, map[string]string{}
		refusal := cat.NormalizeDynamoDB()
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
