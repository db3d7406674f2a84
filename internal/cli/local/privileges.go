package local

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
)

// nobody is a group without rights.
const nobody = 65534

func ownerOf(info fs.FileInfo) int {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(stat.Uid)
	}
	return nobody
}

// othersWrite reports whether anybody but root can change a file, or the entries of a directory.
func othersWrite(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return !ok || stat.Uid != 0 || info.Mode()&0o002 != 0 || info.Mode()&0o020 != 0 && stat.Gid != 0
}

// exposedToOthers reports whether this process is root's, and another user can decide what is in a directory. That need not exist.
func exposedToOthers(dir string) bool {
	if os.Geteuid() != 0 {
		return false
	}
	// In a sticky directory such as /tmp, others can add entries, but not replace root's.
	for path, innermost := filepath.Clean(dir), true; ; path = filepath.Dir(path) {
		info, err := os.Lstat(path)
		switch {
		case err != nil:
		case info.Mode()&fs.ModeSymlink != 0:
			target, err := filepath.EvalSymlinks(path)
			if err != nil || ownerOf(info) != 0 || exposedToOthers(filepath.Join(target, strings.TrimPrefix(filepath.Clean(dir), path))) {
				return true
			}
			innermost = false
		case othersWrite(info) && (innermost || ownerOf(info) != 0 || info.Mode()&fs.ModeSticky == 0):
			return true
		default:
			innermost = false
		}
		if path == filepath.Dir(path) {
			return false
		}
	}
}

// rootHome ignores HOME, which sudo may leave as that of another user.
func rootHome() string {
	if root, err := user.LookupId("0"); err == nil {
		return root.HomeDir
	}
	return "/root"
}

// becomeOwner gives up root for good, since the journal of a folder is its owner's, who decides what it says. Root's
// environment may have secrets, so it goes too.
func (h *Host) becomeOwner(f Folder, journal fs.FileInfo) error {
	uid, gid := ownerOf(journal), nobody
	if info, err := os.Stat(f.String()); err != nil || ownerOf(info) != uid {
		return exit.With(exit.Failed, "the journal in %s is that of user %d, who does not own the folder, and root does not trust it", f, uid).
			Next("run this command as that user")
	}
	if h.HasChild {
		return fmt.Errorf("the journal in %s is that of user %d, and root becomes that user only once the application has ended", f, uid)
	}
	env := []string{"PATH=" + h.Getenv("PATH", "/usr/bin:/bin"), "LANG=" + h.Getenv("LANG", "C"), "TERM=" + h.Getenv("TERM", "dumb")}
	var groups []int
	if owner, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		env = append(env, "HOME="+owner.HomeDir)
		ids, _ := owner.GroupIds() // without them it has fewer rights
		for _, id := range append([]string{owner.Gid}, ids...) {
			if n, err := strconv.Atoi(id); err == nil {
				groups = append(groups, n)
			}
		}
	} else if stat, ok := journal.Sys().(*syscall.Stat_t); ok { // a user of a container
		groups = []int{cmp.Or(int(stat.Gid), nobody)}
	}
	if len(groups) > 0 {
		gid = groups[0]
	}
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("cannot become user %d, who owns the journal in %s: %w; run this command as that user", uid, f, err)
	}
	os.Clearenv()
	h.Env = env
	h.became = uid
	for _, pair := range env {
		name, value, _ := strings.Cut(pair, "=")
		_ = os.Setenv(name, value) // the names are valid
	}
	return nil
}
