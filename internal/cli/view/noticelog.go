package view

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// noticeLog remembers which notices the runs on a folder have shown. It forgets one that no longer holds, so that its
// return is news. It is only a cache: without its file, all notices are new.
type noticeLog struct {
	file        string
	before, now []string // a key for each notice
}

// openNoticeLog reads the one in the journal's folder, or in the user's state folder if another process is the master.
func openNoticeLog(s *local.Session) *noticeLog {
	dir := s.Data
	if s.Own == nil {
		var ok bool
		if dir, ok = s.StateFolder(); !ok {
			return &noticeLog{}
		}
	}
	file := filepath.Join(dir, "notices-"+local.Digest(string(s.Folder)))
	keys, _ := os.ReadFile(file) // see noticeLog
	return &noticeLog{file: file, before: strings.Fields(string(keys))}
}

// figures are the numbers that are no part of a name.
var figures = regexp.MustCompile(`(^| )\d[\d.,]*\b`)

// keyOf identifies a notice from run to run, whatever its figures. A table can have several warnings with one code, each for
// another column or index. So their words count, too: new words may show a warning again, but never hide one.
func keyOf(n output.Notice) string {
	parts := append([]string{string(n.Label), n.Subject}, n.Command...)
	if n.Code == "" || n.Label == output.Warning {
		parts = append(parts, figures.ReplaceAllString(n.Detail, ""))
	}
	return string(n.Code) + ":" + local.Digest(strings.Join(parts, "\x00"))
}

// showsOnce reports whether a notice is shown just once, with or without --quiet.
func showsOnce(n output.Notice) bool {
	return n.Code == reason.MetricGuessed || n.Code == reason.RetentionNeeded
}

func (l *noticeLog) withCode(code reason.Code) []string {
	return slices.DeleteFunc(slices.Clone(l.before), func(key string) bool { return !strings.HasPrefix(key, string(code)+":") })
}

func (l *noticeLog) has(code reason.Code) bool { return len(l.withCode(code)) > 0 }

// keep remembers the notices with a code, which still hold although this run has none of them.
func (l *noticeLog) keep(code reason.Code) { l.now = append(l.now, l.withCode(code)...) }

// choose returns the notices that a run shows, and remembers them. Those with the same key are news if there are more of them.
func (l *noticeLog) choose(all []output.Notice, quiet, wide bool) (chosen []output.Notice) {
	counts := map[string]int{}
	for _, n := range all {
		counts[keyOf(n)]++
	}
	for _, n := range all {
		known := slices.Contains(l.before, fmt.Sprint(keyOf(n), "#", counts[keyOf(n)]))
		show := true
		switch n.Label {
		case output.Note:
			show = !quiet && wide || !known && (!quiet || showsOnce(n))
		case output.Deferred:
			show = !quiet
		case output.Warning, output.Refused, output.Skipped:
			show = !quiet && !showsOnce(n) || wide || !known
		default:
		}
		if show {
			chosen = append(chosen, n)
		}
		for i := 1; i <= counts[keyOf(n)] && (show || known); i++ {
			l.now = append(l.now, fmt.Sprint(keyOf(n), "#", i))
		}
	}
	return chosen
}

func (l *noticeLog) save() error {
	slices.Sort(l.now)
	l.now = slices.Compact(l.now)
	if l.file == "" || slices.Equal(l.before, l.now) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(l.file), 0o700); err != nil {
		return err
	}
	return local.WriteFile(l.file, 0o600, true, func(f *os.File) error {
		_, err := f.WriteString(strings.Join(l.now, "\n"))
		return err
	})
}
