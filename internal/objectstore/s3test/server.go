// Package s3test serves a bucket from memory, for tests.
package s3test

import (
	"bytes"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	_ "github.com/lancemaster/lancemaster/internal/test/hermetic" // no credentials or proxies of the caller
)

const Secret = "hunter2hunter2"

// Server is an S3 server with one bucket, lake.
type Server struct {
	*httptest.Server
	t        *testing.T
	backend  gofakes3.Backend
	Requests atomic.Int64
	Front    func(w http.ResponseWriter, r *http.Request) (answered bool) // may answer itself
}

// NewServer starts one until the test ends, and hides this machine's AWS configuration.
func NewServer(t *testing.T) *Server {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE", "AWS_REGION", "AWS_ENDPOINT_URL", "AWS_ENDPOINT", "AWS_ENDPOINT_URL_S3", "AWS_ALLOW_HTTP"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))
	s := &Server{t: t, backend: s3mem.New()}
	server := gofakes3.New(s.backend).Server()
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.Requests.Add(1)
		if s.Front == nil || !s.Front(w, r) {
			server.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.Close)
	if err := s.backend.CreateBucket("lake"); err != nil {
		t.Fatal(err)
	}
	return s
}

// Put writes an object, without a request.
func (s *Server) Put(key string, data []byte) {
	s.t.Helper()
	if _, err := s.backend.PutObject("lake", key, map[string]string{}, bytes.NewReader(data), int64(len(data)), nil); err != nil {
		s.t.Fatal(err)
	}
}

// Remove deletes an object, without a request.
func (s *Server) Remove(key string) {
	if _, err := s.backend.DeleteObject("lake", key); err != nil {
		s.t.Error(err)
	}
}

// PutFolder uploads all files below a folder.
func (s *Server) PutFolder(folder string) {
	s.t.Helper()
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, _ fs.DirEntry, err error) error {
		if data, err := os.ReadFile(filepath.Join(folder, name)); err == nil {
			s.Put(name, data)
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// Options returns the storage options that reach the server.
func (s *Server) Options() map[string]string {
	return map[string]string{
		"aws_endpoint": s.URL, "allow_http": "true", "aws_access_key_id": "someone", "AWS_SECRET_ACCESS_KEY": Secret, "region": "eu-west-1",
	}
}
