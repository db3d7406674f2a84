package objectstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// plainBucket answers for the bucket "lake", as S3 or as Azure.
type plainBucket struct {
	azure   bool
	mu      sync.Mutex
	objects map[string][]byte
}

func (b *plainBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, key, _ := strings.Cut(r.URL.Path, "/lake/")
	switch {
	case r.URL.Query().Has("prefix"):
		b.list(w, r.URL.Query().Get("prefix"))
	case r.Method == http.MethodGet:
		if b.azure {
			r.Header.Set("Range", r.Header.Get("X-Ms-Range"))
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.objects[key]))
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		w.WriteHeader(http.StatusAccepted)
	default:
		b.objects[key], _ = io.ReadAll(r.Body)
		w.WriteHeader(http.StatusCreated)
	}
}

func (b *plainBucket) list(w io.Writer, prefix string) {
	page, entry := "<ListBucketResult>%s</ListBucketResult>", "<Contents><Key>%s</Key><Size>%d</Size></Contents>"
	if b.azure {
		page = "<EnumerationResults><Blobs>%s</Blobs></EnumerationResults>"
		entry = "<Blob><Name>%s</Name><Properties><Content-Length>%d</Content-Length></Properties></Blob>"
	}
	var entries strings.Builder
	for key, content := range b.objects {
		if strings.HasPrefix(key, prefix) {
			fmt.Fprintf(&entries, entry, key, len(content))
		}
	}
	fmt.Fprintf(w, page, &entries)
}

func TestAnObjectFolderKeepsFilesInEachStore(t *testing.T) {
	for scheme, variables := range map[string][]string{
		"s3": {"AWS_ENDPOINT_URL=URL", "AWS_ALLOW_HTTP=true", "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=s", "AWS_REGION=r"},
		"gs": {"GOOGLE_BASE_URL=URL", "GOOGLE_SKIP_SIGNATURE=true", "GOOGLE_ALLOW_HTTP=true"},
		"az": {"AZURE_STORAGE_ENDPOINT=URL", "AZURE_ALLOW_HTTP=true", "AZURE_STORAGE_ACCOUNT_NAME=" + emulatorAccount, "AZURE_STORAGE_ACCOUNT_KEY=" + emulatorKey},
	} {
		t.Run(scheme, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			server := httptest.NewServer(&plainBucket{azure: scheme == "az", objects: map[string][]byte{"backups2/other": nil}})
			defer server.Close()
			for _, variable := range variables {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, strings.ReplaceAll(value, "URL", server.URL))
			}
			at, _ := storage.Parse(scheme + "://lake/backups")
			folder, err := new(Client).Folder(t.Context(), at)
			must(err)
			if folder.options.Endpoint() != server.URL {
				t.Fatal("the variables do not select the test's server")
			}

			content := bytes.Repeat([]byte("snapshot."), BlockSize/8) // more than one block
			for _, name := range []string{"a", "ab"} {
				must(folder.Create(t.Context(), name, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))))
			}
			must(folder.Remove(t.Context(), "a"))

			names, err := folder.List(t.Context())
			must(err)
			var read bytes.Buffer
			must(folder.Read(t.Context(), "ab", &read))
			if !slices.Equal(names, []string{"ab"}) || !bytes.Equal(read.Bytes(), content) {
				t.Errorf("the folder has %q, and %d of %d bytes", names, read.Len(), len(content))
			}
			if err := folder.Read(t.Context(), "a", &read); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a removed file: %v", err)
			}
		})
	}
}
