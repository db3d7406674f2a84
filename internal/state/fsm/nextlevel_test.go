//go:build nextlevel

package fsm

import (
	"fmt"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

const mayBeLater = true

// laterCommand is now and then one of the next level, be it in force or not, or raises the
// level.
func (a *author) laterCommand() job.Command {
	switch n := a.choose.below(20); {
	case n == 19:
		return job.RaiseLevel{Header: a.head(), Level: job.NextLevel, Defaults: settings.LevelDefaults(a.model.Cluster().Level, job.NextLevel)}
	case n >= 17 && len(a.ids) > 0:
		return job.Annotate{Header: a.head(), Job: a.ids[a.choose.below(len(a.ids))], Note: "seen\nby ann"}
	case n == 16:
		a.model.Position.Term++
		c := job.TermStart{Header: a.head(), Term: a.model.Position.Term}
		c.Version = fmt.Sprint("v", a.choose.below(3))
		return c
	default:
		return nil
	}
}

// TestBuildsShareLevelOne: see the normal build's. Here is the other half of it.
func TestBuildsShareLevelOne(t *testing.T) {
	rewriteLevelOne(t, snapshotOfNew)
	wantSharedState(t, levelOneJournal, levelOneSum, snapshotOfOld, snapshotOfNew)
}

// TestBuildsOfNextLevel: nodes of this build agree at the next level too. They may start from any snapshot, or from a journal
// that contains the raise.
func TestBuildsOfNextLevel(t *testing.T) {
	if *rewrite {
		a := newAuthor(newSeeded(31))
		a.later = true
		var entries []written
		for range 300 {
			entries = append(entries, a.next())
		}
		writePinned(t, nextLevelJournal, journalText(entries))
		m := openTemp(t)
		replayed(t, m, entries)
		writePinned(t, nextLevelSum, fmt.Appendf(nil, "%x\n", hash(t, m)))
		writePinned(t, nextLevelSnapshot, snapshotAt(t, entries))
	}
	wantSharedState(t, nextLevelJournal, nextLevelSum, nextLevelSnapshot)
	entries := readJournal(t, nextLevelJournal)
	n := raises(t, entries)
	if n >= len(entries)*2/3 {
		t.Fatalf("the level is raised by entry %d of %d: too late for the snapshot to be of the next level", n, len(entries))
	}
	used := map[string]bool{}
	m := openTemp(t)
	for i, w := range entries {
		r := apply(m, w)[0]
		c, err := journal.Decode(w.entry.Data)
		if err != nil || job.LevelOf(c) < job.NextLevel {
			continue
		}
		if i < n {
			t.Errorf("entry %d is of the next level, which entry %d raises: the normal build would stop at another place than it is tested for", i, n)
		}
		used[c.Name()] = used[c.Name()] || r.Refusal == nil
	}
	if len(used) != 2 || !used["ANNOTATE"] || !used["TERM_START"] {
		t.Errorf("applied at the next level: %v", used)
	}
}

// TestRefusedLevelLeavesNothing: a command of the next level in a journal of level 1 leaves the
// state as it would be without it.
func TestRefusedLevelLeavesNothing(t *testing.T) {
	entries := readJournal(t, levelOneJournal)
	with, without := openTemp(t), openTemp(t)
	replayed(t, without, entries)
	replayed(t, with, entries[:100])
	at := with.Applied()
	data, err := journal.Encode(job.Annotate{Header: job.Header{At: 1, Actor: "ann"}, Job: 1, Note: "n"})
	if err != nil {
		t.Fatal(err)
	}
	// In the place of an entry that is no command, so that the positions stay the same.
	for i, w := range entries[100:] {
		if w.entry.Type != 0 {
			entry := *w.entry
			entry.Type, entry.Data = 0, data
			r := apply(with, written{entry: &entry})[0]
			if r.Refusal == nil || r.Refusal.Code != refuse.CodeUnsupportedLevel {
				t.Fatalf("after %+v, entry %d is answered by %+v", at, entry.Index, r)
			}
			replayed(t, with, entries[100+i+1:])
			break
		}
		replayed(t, with, []written{w})
	}
	check(t, with)
	if hash(t, with) != hash(t, without) {
		t.Error("it left something")
	}
}
