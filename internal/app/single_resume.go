package app

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// served returns the folder of the catalog local. A run may name one inside of it. It takes another one for a move only if
// the journal has come along, or the old one is gone: the rules are for the tables that they were made for.
func (s *Single) served(o SingleOptions) (string, error) {
	var root string
	s.app.machine.Read(func(l *job.Live) { root = cmp.Or(l.Catalog(singleCatalog), &catalog.Catalog{}).Root })
	if !o.OnDemand || root == "" {
		return o.Tables, nil
	}
	asked, err := uri.Normalize(o.Tables)
	if err != nil {
		return "", err
	}
	data, _ := filepath.Abs(o.DataDir)
	old, onDisk := uri.LocalPath(root)
	switch {
	case filepath.Dir(data) == o.Tables, o.OfTables, onDisk && !exists(old) && !o.Stays:
		return o.Tables, nil
	case uri.Within(asked, root):
		return root, nil
	}
	return "", fmt.Errorf("the journal in %s has the rules and jobs of %s; give %s a folder of its own with --data", o.DataDir, root, asked)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// resume fits the state of the last start to this one. It runs before any heartbeat or job is sent: the data may be a
// copy, whose original still runs with the same worker and the same tables.
func (s *Single) resume(ctx context.Context, tables string) error {
	from, to, err := s.roots(tables)
	if err != nil {
		return err
	}
	moved := from != to
	if err := s.propose(ctx, func(l *job.Live) []job.Command { return removeBackends(l, moved || s.app.onDemand) }); err != nil || !moved {
		return err
	}
	known, err := s.app.machine.TableRecords()
	if err != nil {
		return err
	}
	copies, removals := moveFacts(known, from, to)
	if err := s.propose(ctx, func(l *job.Live) []job.Command { return slices.Concat(copies, moveFolder(l, from, to), removals) }); err != nil {
		return fmt.Errorf("the folder was %s at the last start: %w", from, err)
	}
	s.app.log.Warn("the folder has another path than at the last start; its rules and index jobs now apply there", "from", from, "to", to)
	return nil
}

// roots returns the root of the catalog local as it was and as it will be; nothing at the first start.
func (s *Single) roots(tables string) (from, to string, err error) {
	s.app.machine.Read(func(l *job.Live) {
		if c := l.Catalog(singleCatalog); c != nil && c.Root != "" && tables != "" {
			from = c.Root
			to, err = uri.Normalize(tables)
		}
	})
	switch onDisk := uri.Scheme(to) == "file"; {
	case err != nil, from == to, onDisk && uri.Scheme(from) == "file":
	case onDisk: // somebody has changed the root by hand
		return "", "", nil
	default:
		err = fmt.Errorf("the journal in %s has the rules and jobs of %s; give %s a folder of its own with --data", s.app.cfg.DataDir, from, to)
	}
	return from, to, err
}

// propose journals the commands that follow from the present state.
func (s *Single) propose(ctx context.Context, plan func(*job.Live) []job.Command) error {
	var commands []job.Command
	s.app.machine.Read(func(l *job.Live) { commands = plan(l) })
	for _, c := range commands {
		if _, err := s.app.journal.Propose(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// removeBackends removes the backend of the last start, or also all workers. Ours register again.
func removeBackends(l *job.Live, workers bool) (commands []job.Command) {
	header := singleHeader()
	for _, b := range l.Backends() {
		if workers && b.Worker || slices.ContainsFunc(b.Labels, func(l job.Label) bool { return l.Key == singleLabel }) {
			commands = append(commands, endStub(l, b, header)...)
			commands = append(commands, job.RemoveBackend{Header: header, Backend: b.ID})
		}
	}
	return commands
}

// moveFacts carries over what the tables in a folder may no longer show: their old writers, and indexes that vanished.
func moveFacts(known []*job.TableRecord, from, to string) (copies, removals []job.Command) {
	arrived := map[string]bool{}
	var left []*job.TableRecord
	for _, c := range known {
		if locator, inside := uri.Rebase(c.Locator, from, to); inside && len(c.Facts.Writers)+len(c.Facts.Creations) > 0 {
			arrived[locator], left = true, append(left, c)
			copies = append(copies, job.NoteTable{
				Header: singleHeader(), Store: c.Store, Locator: locator, SetWriters: true, Writers: c.Facts.Writers, Creations: c.Facts.Creations,
			})
		}
	}
	for _, c := range left {
		if !arrived[c.Locator] {
			removals = append(removals, job.NoteTable{Header: singleHeader(), Store: c.Store, Locator: c.Locator, SetWriters: true, Gone: true})
		}
	}
	return copies, removals
}

// Tables returns what the journal knows of tables.
func (s *Single) Tables() ([]*job.TableRecord, error) { return s.app.machine.TableRecords() }

// NoteWriters journals the writers that a master on a copy of this journal has seen, before its cleanups removed their versions.
func (s *Single) NoteWriters(ctx context.Context, seen []*job.TableRecord) error {
	return s.propose(ctx, func(*job.Live) (commands []job.Command) {
		for _, t := range seen {
			if len(t.Facts.Writers) > 0 {
				commands = append(commands, job.NoteTable{Header: singleHeader(), Store: t.Store, Locator: t.Locator, SetWriters: true, Writers: t.Facts.Writers})
			}
		}
		return commands
	})
}

// moveFolder moves the catalogs in a folder. Maintenance jobs do not check that a table is the one they were planned for,
// so they are cancelled first.
func moveFolder(l *job.Live, from, to string) (commands []job.Command) {
	header := singleHeader()
	for _, r := range l.Jobs() {
		if _, inside := uri.Rebase(r.Target.Locator, from, to); inside && r.Spec.Mutation.Upkeep() && r.Waiting() {
			commands = append(commands, job.Cancel{Header: header, Job: r.ID, Expected: r.Revision, Note: "the table's folder was moved"})
		}
	}
	local := *l.Catalog(singleCatalog)
	local.Root = to
	return append(commands, job.PutCatalog{Header: header, Expected: local.Revision, Catalog: local, Moved: true})
}
