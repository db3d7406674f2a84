package storage

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func pairs(text string) map[string]string {
	out := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		out[key] = value
	}
	return out
}

func TestResolve(t *testing.T) {
	for _, c := range []struct{ what, address, given, env, want string }{
		{"the canonical spelling wins", "s3://b", "region=a AWS_REGION=b aws_region=c", "AWS_REGION=d", "aws_region=c"},
		{"another key's token", "s3://b", "access_key_id=a secret_access_key=s", "AWS_ACCESS_KEY_ID=b AWS_SESSION_TOKEN=t", "aws_access_key_id=a aws_secret_access_key=s"},
		{"a token under its old name", "s3://b", "access_key_id=a secret_access_key=s aws_security_token=g", "AWS_ACCESS_KEY_ID=a AWS_SESSION_TOKEN=t", "aws_access_key_id=a aws_secret_access_key=s aws_session_token=g"},
		{"that name is no variable", "s3://b", "access_key_id=a secret_access_key=s", "AWS_ACCESS_KEY_ID=a AWS_SECURITY_TOKEN=t", "aws_access_key_id=a aws_secret_access_key=s"},
		{"the key's own token", "s3://b", "access_key_id=a secret_access_key=s", "AWS_ACCESS_KEY_ID=a TOKEN=t", "aws_access_key_id=a aws_secret_access_key=s aws_session_token=t"},
		{"half a key", "s3://b", "access_key_id=a", "AWS_SECRET_ACCESS_KEY=s", "aws_access_key_id=a aws_secret_access_key=s"},
		{"a stronger variable", "s3://b", "endpoint=e allow_http=1", "AWS_ENDPOINT_URL_S3=x AWS_ALLOW_HTTP=false", "aws_endpoint=e allow_http=1"},
		{"another store's variable", "gs://b", "", "ALLOW_HTTP=0 AWS_ALLOW_HTTP=1 AWS_REGION=r", "allow_http=1"},
		{"the account's key", "az://c", "account_name=a", "AZURE_STORAGE_ACCOUNT_KEY=k", "azure_storage_account_name=a azure_storage_account_key=k"},
		{"another account's key", "abfss://c@a.dfs.core.windows.net", "", "ACCOUNT_NAME=b ACCOUNT_KEY=k ENDPOINT=e", "azure_storage_account_name=a"},
	} {
		at, _ := Parse(c.address)
		if got := at.Resolve(pairs(c.given), strings.Fields(c.env)); !maps.Equal(got, pairs(c.want)) {
			t.Errorf("%s: got %v, want %s", c.what, got, c.want)
		}
	}
}

func TestWhatAWorkerGets(t *testing.T) {
	const (
		master = "AWS_ENDPOINT=https://m AWS_REGION=r AWS_ACCESS_KEY_ID=m AWS_SECRET_ACCESS_KEY=m AWS_SESSION_TOKEN=m PROXY_URL=http://m"
		local  = "AWS_ENDPOINT=http://localhost:9000 AWS_ALLOW_HTTP=1"
		key    = "aws_access_key_id=a aws_secret_access_key=s"
		there  = " aws_endpoint=https://m aws_region=r aws_virtual_hosted_style_request=false"
	)
	for _, c := range []struct {
		what, given, master, worker string
		sameMachine                 bool
		want                        string
	}{
		{"a catalog's key is for the master's store", key, master, "AWS_ENDPOINT_URL_S3=https://w", false, key + there},
		{"a worker without a store", "", master, "AWS_ACCESS_KEY_ID=w", false, there},
		{"a worker with a store", "", master, "AWS_ENDPOINT=https://w", false, ""},
		{"loopback, far away", key, local, "", false, key},
		{"loopback, here", "", local, "", true, "aws_endpoint=http://localhost:9000 allow_http=true aws_virtual_hosted_style_request=false"},
		{"a password in the endpoint", key, "AWS_ENDPOINT=https://u:p@m", "", true, key},
	} {
		at, _ := Parse("s3://b/t")
		sent := at.HandOver(pairs(c.given), at.Resolve(pairs(c.given), strings.Fields(c.master)), c.sameMachine)
		if got := at.TakeOver(sent, strings.Fields(c.worker)); !maps.Equal(got, pairs(c.want)) {
			t.Errorf("%s: got %v, want %s", c.what, got, c.want)
		}
	}
}

func TestAKeyForAmazonGoesToNoOtherEndpoint(t *testing.T) {
	at, _ := Parse("s3://b/t")
	worker := []string{"AWS_ENDPOINT_URL_S3=https://w"}
	for given, want := range map[string]bool{"aws_access_key_id=a aws_secret_access_key=s": true, "aws_region=r": false} {
		options := at.TakeOver(at.HandOver(pairs(given), at.Resolve(pairs(given), nil), false), worker)
		if hidden := slices.Contains(at.Hidden(options, worker), "AWS_ENDPOINT_URL_S3"); hidden != want {
			t.Errorf("with %s the worker has %v; its own endpoint is hidden: %t", given, options, hidden)
		}
	}
}

// Lance fills each option that is not given from any variable. Without the hidden ones, that is the result of Resolve.
func TestHiddenIsWhatResolveIgnores(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := Location{Provider: rapid.SampledFrom(Providers()).Draw(t, "provider")}
		draw := rapid.MapOf(rapid.SampledFrom(at.Provider.Spellings()), rapid.SampledFrom([]string{"true", "0", "a"}))
		given, variables := draw.Draw(t, "given"), draw.Draw(t, "variables")
		var environ []string
		for _, name := range slices.Sorted(maps.Keys(variables)) {
			environ = append(environ, strings.ToUpper(name)+"="+variables[name])
		}
		want, hidden := at.Resolve(given, environ), at.Hidden(given, environ)
		got := at.environment(slices.DeleteFunc(environ, func(pair string) bool { return slices.Contains(hidden, pair[:strings.Index(pair, "=")]) }))
		maps.Copy(got, at.Canonical(given))
		if !maps.Equal(got, want) {
			t.Errorf("Lance gets %v, want %v", got, want)
		}
	})
}
