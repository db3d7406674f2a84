package worker

import (
	"context"
	"maps"
	"os"
	"strings"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/worker/keyring"
)

// access is how a job's process reaches its table.
type access struct {
	uri     string
	options map[string]string
	hidden  []string // variables that Lance would mix into the options, or prefer to them

	ring *keyring.Ring // nil, unless the key among the options is vended
}

func accessOf(ctx context.Context, d *backend.TLanceIndexJobDispatch) access {
	at, inStore := storage.Parse(d.DatasetURI)
	if !inStore {
		return access{uri: d.DatasetURI, options: d.StorageOptions}
	}
	environ := append(os.Environ(), profileEndpoint(ctx)...)
	a := access{uri: d.DatasetURI, options: at.TakeOver(d.StorageOptions, environ)}
	a.hidden = at.Hidden(a.options, environ)
	if !strings.HasPrefix(a.uri, "s3+ddb:") {
		a.uri = at.String()
	}
	return a
}

// locator is the table's, for the worker's own requests.
func (a access) locator() (string, error) {
	if strings.HasPrefix(a.uri, "/") {
		return uri.Normalize(a.uri)
	}
	table, _, _ := strings.Cut(a.uri, "?") // the query names a DynamoDB table
	return table, nil
}

// profileEndpoint returns the endpoint that Lance takes from this machine's AWS profile, as a variable.
func profileEndpoint(ctx context.Context) []string {
	name := os.Getenv("AWS_PROFILE")
	if name == "" {
		return nil
	}
	profile, err := awsconfig.LoadSharedConfigProfile(ctx, name, func(o *awsconfig.LoadSharedConfigOptions) {
		if file := os.Getenv("AWS_CONFIG_FILE"); file != "" {
			o.ConfigFiles = []string{file}
		}
	})
	if err != nil || profile.BaseEndpoint == "" {
		return nil
	}
	return []string{"AWS_ENDPOINT=" + profile.BaseEndpoint}
}

// credentials tells apart the processes that must not take each other's jobs. A process keeps the variables of its start.
// The keys that one catalog vends count as one.
func (a access) credentials() credentials {
	if len(a.hidden) == 0 {
		return credentialsOf(lasting(a.options))
	}
	all := map[string]string{"": strings.Join(a.hidden, " ")}
	maps.Copy(all, lasting(a.options))
	return credentialsOf(all)
}
