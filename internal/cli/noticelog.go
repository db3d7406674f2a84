package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// noticeLog remembers which notices the runs on a folder have shown. It forgets one that no longer holds, so that its
// return is news. It is only a cache: without its file, all notices are new.
type noticeLog struct {
	file        string
	before, now []string // keys
}

// openNoticeLog reads the one in the journal's folder, or in the user's state folder if another process is the master.
func (r *runner) openNoticeLog() noticeLog {
	dir := r.data
	if r.own == nil {
		state, ok := r.stateFolder()
		if !ok {
			return noticeLog{}
		}
		dir = state
	}
	file := filepath.Join(dir, "notices-"+digest(string(r.folder)))
	keys, _ := os.ReadFile(file) // see noticeLog
	return noticeLog{file: file, before: strings.Fields(string(keys))}
}

func (l *noticeLog) has(n notice) bool { return slices.Contains(l.before, n.key()) }

// choose returns the notices that a run shows, and remembers them.
func (l *noticeLog) choose(all []notice, quiet, wide bool) (chosen []notice) {
	for _, n := range all {
		var show bool
		switch n.kind {
		case noticeAdvice:
			show = !quiet && (wide || !l.has(n))
		case noticeDeferred:
			show = !quiet
		case noticeWarning, noticeRefused, noticeSkipped:
			show = !quiet && !n.once || wide || !l.has(n)
		default:
			show = true
		}
		if show {
			chosen = append(chosen, n)
		}
		if show || l.has(n) {
			l.now = append(l.now, n.key())
		}
	}
	return chosen
}

// save renames a new file into place, which follows no link that somebody has put there.
func (l *noticeLog) save() error {
	if l.file == "" || slices.Equal(l.before, l.now) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(l.file), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(l.file), ".notices-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // it is gone once it is renamed
	defer f.Close()
	if _, err := f.WriteString(strings.Join(l.now, "\n")); err != nil {
		return err
	}
	return os.Rename(f.Name(), l.file)
}
