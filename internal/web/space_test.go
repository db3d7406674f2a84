package web_test

import (
	"errors"
	"os"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func TestATablesPageSaysWhatKeepsItsBytes(t *testing.T) {
	root := t.TempDir()
	tags := root + "/typed.lance/_refs/tags"
	pin := `{"version": 1, "metadata": {"lancemaster.pin.expires": "2031-02-03T04:05:06Z"}}`
	copied := os.CopyFS(root+"/typed.lance", os.DirFS(lancetest.Fixture(t, "typed.lance")))
	if err := errors.Join(copied, os.MkdirAll(tags, 0o755), os.WriteFile(tags+"/<em>run.json", []byte(pin), 0o644)); err != nil {
		t.Fatal(err)
	}
	b := openAt(t, authz.RoleAdmin, root)

	b.see("/tables/lake/typed", 200, "<h2>Space</h2>", "current rows", "pin &lt;em&gt;run, version 1, until 2031-02-03T04:05:06Z")
	b.lacks("<em>run")
}
