package uri_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

func TestNormalizeLocator(t *testing.T) {
	for _, tt := range []struct{ locator, want string }{
		{"/data/t.lance", "file:///data/t.lance"},
		{"file:///data/t.lance", "file:///data/t.lance"},
		{"FILE:///data/T.lance", "file:///data/T.lance"},
		{"file://localhost/data/t.lance", "file:///data/t.lance"},
		{"file://LocalHost/data/t.lance", "file:///data/t.lance"},
		{"  /data/t.lance\t", "file:///data/t.lance"},
		{"/data/t.lance///", "file:///data/t.lance"},
		{"S3://Bucket/Path/T.lance/", "s3://Bucket/Path/T.lance"},
		{"s3+ddb://b/t", "s3+ddb://b/t"},
		{"s3://b", "s3://b"},
		{"s3://b/", "s3://b"},
		{"s3:///t", "s3:///t"},
		{"az://c@not/t", ""}, // below
		{"hdfs://nn:8020/t", "hdfs://nn:8020/t"},
		{"hdfs://[::1]:8020/t", "hdfs://[::1]:8020/t"},
		{"hdfs://[::1]/t", "hdfs://[::1]/t"},
		{"s3://b/with@sign/a:b/c d", "s3://b/with@sign/a:b/c d"},
		{"/d/C#/a?/%41", "file:///d/C%23/a%3F/%2541"},
		{"file:///d/C%23/a%3f/%41%20%c3%bc", "file:///d/C%23/a%3F/A ü"},
		{"s3://b/100%/a%2Fb%20", "s3://b/100%25/a/b%20"},
		{"s3://b/...", "s3://b/..."},
		{"s3://b/.hidden", "s3://b/.hidden"},
		{"/d\\e", "file:///d\\e"},
	} {
		got, err := uri.Normalize(tt.locator)
		if tt.want == "" {
			if err == nil {
				t.Errorf("%q is accepted as %q", tt.locator, got)
			}
			continue
		}
		if err != nil || got != tt.want {
			t.Errorf("%q: %q, %v; want %q", tt.locator, got, err, tt.want)
		}
	}
}

func TestNormalizeLocatorRefuses(t *testing.T) {
	for _, tt := range []struct{ locator, want string }{
		{"", "must not be empty"},
		{"   ", "must not be empty"},
		{"data/t.lance", "neither an absolute path"},
		{"./t.lance", "neither an absolute path"},
		{"t", "neither an absolute path"},
		{"file:/data/t", "neither an absolute path"},
		{"file:t", "neither an absolute path"},
		{"://b/t", "neither an absolute path"},
		{"1s://b/t", "neither an absolute path"},
		{"s3 ://b/t", "neither an absolute path"},
		{"file://t.lance", "of another host"},
		{"file://host/t", "of another host"},
		{"file://user@localhost/t", "of another host"},
		{"file://localhost:80/t", "of another host"},
		{"s3://user:pw@b/x", "user or password"},
		{"s3://user@b/x", "user or password"},
		{"s3://@b/x", "user or password"},
		{"s3://user:p/w@b/x", "malformed"},
		{"s3://b:80x/t", "malformed"},
		{"s3://b:/t", "malformed"},
		{"s3://:80/t", "malformed"},
		{"s3://[::1/t", "malformed"},
		{"s3://[::1]x/t", "malformed"},
		{"s3://a b/t", "malformed"},
		{"s3://a\\b/t", "malformed"},
		{"s3://b/t?versionId=1", "query or a fragment"},
		{"s3://b/t?", "query or a fragment"},
		{"s3://b/t#v1", "query or a fragment"},
		{"file:///d/t#", "write ? as %3F and # as %23"},
		{"s3://", "neither an authority nor a path"},
		{"file://", "neither an authority nor a path"},
		{"file:///", "neither an authority nor a path"},
		{"/", "neither an authority nor a path"},
		{"s3:////", "neither an authority nor a path"},
		{"file://localhost", "neither an authority nor a path"},
		{"s3://b//t", "empty segment"},
		{"//d/t", "empty segment"},
		{"file:////d/t", "empty segment"},
		{"/d/./t", ". or .."},
		{"/d/../t", ". or .."},
		{"/..", ". or .."},
		{"s3://b/.", ". or .."},
		{"s3://b/%2e%2E/t", "segment . or .."},
		{"s3://b/a%2F%2Ft", "empty segment"},
		{"s3://b/a%0At", "control character"},
		{"s3://b/a%FF", "invalid UTF-8"},
		{"s3://b%41/t", "authority"},
		{"s3://b/t /", "white space"},
		{"/d/t\u2003/", "white space"},
		{"/d/\x00", "control character"},
		{"/d/a\nb", "control character"},
		{"/d/\xff", "valid UTF-8"},
		{"/" + strings.Repeat("d", 1024), "at most 1024 bytes"},
		{"/" + strings.Repeat("d", 1020), "at most 1024 bytes"}, // with its scheme
	} {
		_, err := uri.Normalize(tt.locator)
		if !refuse.Is(err, refuse.CodeInvalid) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q: %v, want a refusal with %q", tt.locator, err, tt.want)
		}
	}
}

// TestLocatorKeptOutOfErrors: a locator that is refused may carry a password.
func TestLocatorKeptOutOfErrors(t *testing.T) {
	for _, locator := range []string{
		"s3://user:hunter2@b/x", "s3://user:hun/ter2@b/x", "s3://b/x?secret=hunter2", "hunter2", "s3://user:hunter2@b/../x",
		"file://user:hunter2@h/x",
	} {
		_, err := uri.Normalize(locator)
		if err == nil || strings.Contains(err.Error(), "hun") {
			t.Errorf("%q: %v", locator, err)
		}
	}
}

func TestLocatorScheme(t *testing.T) {
	for locator, want := range map[string]string{"file:///d": "file", "s3+ddb://b/t": "s3+ddb", "/d": "", "": ""} {
		if got := uri.Scheme(locator); got != want {
			t.Errorf("%q: %q, want %q", locator, got, want)
		}
	}
}

func FuzzLocator(f *testing.F) {
	for _, seed := range []string{
		"/data/t.lance", "file://localhost/d", "S3://b/t/", "s3://u:p@b/x", "s3://b/t?x", "//", "s3://[::1]:1/t", "a", "\xff", "/d/ /",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, locator string) {
		n, err := uri.Normalize(locator)
		if err != nil {
			if _, ok := refuse.As(err); !ok || n != "" {
				t.Errorf("%q: %q, %v", locator, n, err)
			}
			return
		}
		again, err := uri.Normalize(n)
		if err != nil || again != n {
			t.Errorf("%q becomes %q and then %q, %v", locator, n, again, err)
		}
		scheme := uri.Scheme(n)
		if scheme == "" || scheme != strings.ToLower(scheme) || strings.ContainsAny(n, "?#") || strings.HasSuffix(n, "/") ||
			strings.Contains(n, "/../") || len(n) > safetext.MaxName {
			t.Errorf("%q is accepted as %q", locator, n)
		}
		authority, _, _ := strings.Cut(strings.TrimPrefix(n, scheme+"://"), "/")
		if strings.Contains(authority, "@") || scheme == "file" && authority != "" {
			t.Errorf("%q is accepted as %q", locator, n)
		}
	})
}
