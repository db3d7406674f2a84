package worker

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// Root works on the table of another user. Anybody else can only try their own.
func TestNewFilesBelongToTheOwnerOfTheTable(t *testing.T) {
	long.Test(t)
	t.Parallel()
	uri, user, group := table(t), os.Geteuid(), os.Getegid()
	if user == 0 {
		user, group = 54321, 54322
	}
	each := func(do func(path string) error) {
		t.Helper()
		if err := filepath.WalkDir(uri, func(path string, _ fs.DirEntry, _ error) error { return do(path) }); err != nil {
			t.Fatal(err)
		}
	}
	each(func(path string) error { return os.Chown(path, user, group) })
	w, m := start(t, io.Discard)
	workertest.WantStatus(t, w, dispatch(w, "create", uri), shared.TStatusCode_OK)
	wantResult(t, m, "create", shared.TLanceIndexResultCode_NATIVE_OK, "built Idx (BTREE) in ", false)
	each(func(path string) error {
		var file syscall.Stat_t
		err := syscall.Stat(path, &file)
		if int(file.Uid) != user || int(file.Gid) != group {
			t.Errorf("%s belongs to %d:%d", path, file.Uid, file.Gid)
		}
		return err
	})
}
