package local

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestJournalsOfAnObjectStore(t *testing.T) {
	t.Parallel()
	state := "XDG_STATE_HOME=" + t.TempDir()
	a := &Host{Env: []string{state, "AWS_ENDPOINT_URL=http://user:secret@127.0.0.1:1"}}
	data, err := a.journalOf("s3://lake/db")
	if err != nil || os.MkdirAll(data, 0o700) != nil || a.noteOrigin(data, "s3://lake/db") != nil {
		t.Fatal(err)
	}
	if noted, _ := os.ReadFile(filepath.Join(data, originFile)); bytes.Contains(noted, []byte("secret")) {
		t.Errorf("the journal has %s", noted)
	}
	for at, want := range map[Folder]bool{"s3://lake/db": true, "s3://lake/db/sub/t.lance": true, "s3://lake/db2": false, "s3://lake": false} {
		if root, found, err := a.NearestJournal(at); err != nil || found != want || found && root != "s3://lake/db" {
			t.Errorf("%s: got %s, %t, %v", at, root, found, err)
		}
	}
	if inner, _ := a.journalBelow("s3://lake"); inner != "s3://lake/db" {
		t.Errorf("below the bucket is %q", inner)
	}
	if _, _, err := (&Host{Env: []string{state}}).NearestJournal("s3://lake/db/sub"); err == nil || !strings.Contains(err.Error(), "another endpoint") {
		t.Errorf("with another endpoint: %v", err)
	}
}
