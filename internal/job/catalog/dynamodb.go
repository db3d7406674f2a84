package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// OptionDynamoDB is the catalog option that names the DynamoDB table through which writers commit. It is an option and
// no part of the locator, so that a table has one locator, and with it one lock for each index name.
const OptionDynamoDB = "ddbTableName"

const (
	optionDynamoDBEndpoint = "dynamodb_endpoint" // Lance's own
	schemeS3               = "s3"
	schemeDynamoDB         = "s3+ddb"
)

// CommitURI returns the address by which a backend must open a table. One that does not know DynamoDB fails on this
// address, whereas it would ignore an option and commit past the lock.
func CommitURI(locator string, options map[string]string) string {
	if uri.Scheme(locator) == uri.SchemeFile { // where a URI's backslash stands for a slash
		return strings.ReplaceAll(locator, `\`, "%5C")
	}
	table := options[OptionDynamoDB]
	if table == "" || uri.Scheme(locator) != schemeS3 {
		return locator
	}
	return schemeDynamoDB + strings.TrimPrefix(locator, schemeS3) + "?" + OptionDynamoDB + "=" + table
}

// UsesDynamoDB reports whether the catalog's tables are committed through DynamoDB.
func (c *Catalog) UsesDynamoDB() bool {
	return slices.ContainsFunc(c.Options, func(o Option) bool { return o.Key == OptionDynamoDB })
}

// NormalizeDynamoDB turns an s3+ddb root into an s3 root and the option, and refuses what would be ignored silently.
// It runs before a catalog is proposed, and is no part of the transition.
func (c *Catalog) NormalizeDynamoDB() *refuse.Refusal {
	const how = "write the root as 's3+ddb://BUCKET/PATH?ddbTableName=TABLE', or as s3://BUCKET/PATH with --option ddbTableName=TABLE"
	scheme, rest, _ := strings.Cut(strings.TrimSpace(c.Root), "://")
	scheme = safetext.Lower(scheme)
	if scheme == schemeDynamoDB {
		path, table, named := strings.Cut(rest, "?"+OptionDynamoDB+"=")
		if named {
			c.Options = slices.DeleteFunc(c.Options, func(o Option) bool { return o.Key == OptionDynamoDB })
			c.Options = append(c.Options, Option{Key: OptionDynamoDB, Value: table})
		}
		if !c.UsesDynamoDB() {
			return refuse.With(refuse.CodeInvalid, "the root names no DynamoDB table", how)
		}
		scheme = schemeS3
		c.Root = schemeS3 + "://" + path
	}
	for _, o := range c.Options {
		switch key := safetext.Lower(o.Key); {
		case o.Key == OptionDynamoDB && !isDynamoDBTable(o.Value):
			return refuse.With(refuse.CodeInvalid, "the name of a DynamoDB table has 3 to 255 of the characters A-Z a-z 0-9 _ . -", how)
		case o.Key == OptionDynamoDB, o.Key == optionDynamoDBEndpoint:
		case strings.Contains(key, "ddb"), strings.Contains(key, "dynamo"):
			return refuse.With(refuse.CodeInvalid, fmt.Sprintf("storage option %+q is unknown, so commits would bypass DynamoDB", safetext.Clipped(o.Key)), how)
		}
	}
	if c.UsesDynamoDB() && scheme != "" && scheme != schemeS3 {
		return refuse.With(refuse.CodeInvalid, "only tables on S3 are committed through DynamoDB", how)
	}
	return nil
}

func isDynamoDBTable(name string) bool {
	const shortest, longest = 3, 255
	good := len(name) >= shortest && len(name) <= longest
	for i := range len(name) {
		good = good && (safetext.IsAlnum(name[i]) || strings.IndexByte("_.-", name[i]) >= 0)
	}
	return good
}
