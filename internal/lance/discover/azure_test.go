package discover

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// TestAzureOddAnswers: what is no answer of Azure's is an error, and no more than that. Neither the key nor what the server
// says is in it.
func TestAzureOddAnswers(t *testing.T) {
	for name, body := range map[string]string{
		"empty": "", "a login page": "<html><body>hunter2</body></html>", "a list of nothing": "<EnumerationResults/>", "no XML": "{}",
		"no length":  "<EnumerationResults><Blobs><Blob><Name>t/_versions/1.manifest</Name></Blob></Blobs></EnumerationResults>",
		"no name":    "<EnumerationResults><Blobs><Blob><Properties><Content-Length>1</Content-Length></Properties></Blob></Blobs></EnumerationResults>",
		"odd folder": "<EnumerationResults><Blobs><BlobPrefix></BlobPrefix></Blobs></EnumerationResults>",
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
			defer server.Close()
			r := new(inspect.Reader)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			options := map[string]string{
				"azure_storage_account_name": "someone", "azure_storage_account_key": "aHVudGVyMg==", "azure_storage_endpoint": server.URL, "allow_http": "true",
			}
			for _, table := range []string{"az://lake/s", "az://lake/t"} {
				_, err := r.Open(ctx, table, options)
				if lance.CodeOf(err) == "" || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), table) {
					t.Errorf("opening %s: %v", table, err)
				}
			}
			_ = NewFinder(r).Find(ctx, "az://lake", options, true, func(f Found) {
				if f.Err == nil {
					t.Errorf("found %+v", f)
				}
			})
			if _, err := r.Written(ctx, "az://lake/t", options, 1, lance.V1); err == nil {
				t.Error("a version was written at no time")
			}
		})
	}
}
