package objectstore

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
)

func TestDownloadOfObjectVersions(t *testing.T) {
	const key = "t.lance/data/x %41.lance"
	content := map[string]string{"now": "c", "newer": strings.Repeat("b", maxResponse+1), "older": "a"}
	version := func(key, id string) string {
		return fmt.Sprintf("<Version><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%t</IsLatest><Size>%d</Size></Version>", key, id, id == "now", len(content[id]))
	}
	pages := map[string]string{
		"": version(key, "now") + "<DeleteMarker><Key>" + key + "</Key><VersionId>gone</VersionId></DeleteMarker>" + version(key, "newer") +
			"<IsTruncated>true</IsTruncated><NextKeyMarker>" + key + "</NextKeyMarker><NextVersionIdMarker>newer</NextVersionIdMarker>",
		"newer": version(key, "older") + version(key+".tmp", "older"),
	}
	s := s3test.NewServer(t)
	s.Front = func(w http.ResponseWriter, r *http.Request) bool {
		query := r.URL.Query()
		switch {
		case strings.HasPrefix(r.URL.Path, "/denied"):
			w.WriteHeader(http.StatusForbidden)
		case strings.HasPrefix(r.URL.Path, "/plain"):
			w.WriteHeader(http.StatusNotImplemented)
		case query.Has("versions"):
			fmt.Fprintf(w, "<ListVersionsResult>%s</ListVersionsResult>", pages[query.Get("version-id-marker")])
		default:
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content[query.Get("versionId")]))
		}
		return true
	}
	var got strings.Builder
	download := func(bucket string, skip int) (bool, error) {
		got.Reset()
		return new(Client).Download(t.Context(), ObjectVersion{"s3://" + bucket + "/t.lance", "data/x %41.lance", skip}, s.Options(), &got)
	}
	for skip, id := range []string{"newer", "older", ""} {
		if found, err := download("lake", skip); err != nil || found != (id != "") || got.String() != content[id] {
			t.Errorf("skip %d: %v, %d bytes, %v", skip, found, got.Len(), err)
		}
	}
	if found, err := download("plain", 0); found || err != nil {
		t.Errorf("without versioning: %v, %v", found, err)
	}
	_, err := download("denied", 0)
	if e, ok := errors.AsType[*Error](err); !ok || !strings.Contains(e.Reason, "s3:ListBucketVersions") {
		t.Errorf("a denial does not name the permission: %v", err)
	}
}

func TestAVendedKeyProvesThatABucketHasNoVersions(t *testing.T) {
	for versioning, c := range map[string]struct{ method, header, value string }{
		"never":     {},
		"enabled":   {http.MethodPut, "X-Amz-Version-Id", "1"},
		"suspended": {http.MethodDelete, "X-Amz-Delete-Marker", "true"},
	} {
		s := s3test.NewServer(t)
		s.Front = func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == c.method {
				w.Header().Set(c.header, c.value)
			}
			if r.URL.Query().Has("versions") {
				w.WriteHeader(http.StatusForbidden)
			}
			return true
		}
		options := s.Options()
		options[storage.Vended] = "lake"
		found, err := new(Client).KeepsNoncurrent(t.Context(), "s3://lake/t.lance", options, func(string) bool { return true }, time.Now())
		if doubted := strings.Contains(fmt.Sprint(err), "vend keys with the permission s3:ListBucketVersions"); found || doubted != (versioning != "never") || !doubted && err != nil {
			t.Errorf("%s: %v, %v", versioning, found, err)
		}
	}
}
