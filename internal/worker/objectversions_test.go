package worker

import (
	"errors"
	"os"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

func TestObjectVersionsStayInTheTableAndTheTemporaryFolder(t *testing.T) {
	c := &child{temp: t.TempDir()}
	outside := t.TempDir() + "/file"
	err := errors.Join(os.WriteFile(outside, []byte("kept"), 0o600), os.WriteFile(c.temp+"/to", nil, 0o600), os.Symlink(outside, c.temp+"/link"))
	if err != nil {
		t.Fatal(err)
	}
	running := &task{files: new(tablefs.FS), life: t.Context(), access: access{uri: "file:///t.lance"}}
	const file = "file:///t.lance/data/x.lance"
	if reply := running.objectVersion(c, event{URI: file, To: c.temp + "/to"}); reply != (versionReply{}) {
		t.Errorf("on a disk: %+v", reply)
	}
	for _, e := range []event{{URI: file, To: outside}, {URI: file, To: c.temp + "/link"}, {URI: "file:///t.lance2/x", To: c.temp + "/to"}} {
		if reply := running.objectVersion(c, e); reply.Error == "" {
			t.Errorf("%s to %s is not refused", e.URI, e.To)
		}
	}
	if kept, _ := os.ReadFile(outside); string(kept) != "kept" {
		t.Errorf("the file outside holds %q", kept)
	}
}
