package flow

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// A learn on the wrong folder says so with the application's first queries, and not only when that has ended.

// probe looks for the tables of the queries so far, for a learn that saves nothing before its end. It leaves those in the log,
// and looks again only if they name further tables.
func (l *Learner) probe(ctx context.Context) {
	queries := l.Log.Queries()
	isNew := func(q planlog.Query) bool { return q.Table != "" && !slices.Contains(l.probed, q.Table) }
	if l.folderJudged || !slices.ContainsFunc(queries, isNew) {
		return
	}
	for _, q := range queries {
		if isNew(q) {
			l.probed = append(l.probed, q.Table)
		}
	}
	scout := NewLearner(l.unused, l.LearnOptions)
	withoutJournal := func(s *local.Session) {
		inBackground(s)
		s.Need = local.PreviewJournal
	}
	// The report at the end tells of a failure.
	_ = scout.backgroundRound(ctx, withoutJournal, func(ctx context.Context) error { return scout.readTables(ctx, queries, true) })
	l.judgeFolder(scout)
}

// judgeFolder warns once if a learner has seen only queries of other tables.
func (l *Learner) judgeFolder(of *Learner) {
	for _, t := range of.owners {
		l.folderJudged = l.folderJudged || t != nil
	}
	if l.folderJudged {
		return
	}
	others := of.result.Elsewhere
	if len(of.tables) == 0 { // nothing was matched, since the folder has no table or could not be listed
		others = l.tablesOutside()
	}
	if len(others) > 0 {
		l.folderJudged = true
		l.unused.Warn("lancemaster: the application queries %s, which is no table in %s, so nothing is learned of it; give learn the folder %s",
			others[0], l.Folder, filepath.Dir(others[0]))
	}
}

// tablesOutside returns the queried tables that are on this machine, unless one is in the folder. That may not exist.
func (l *Learner) tablesOutside() (others []string) {
	folder, err := l.unused.ParseFolder(l.Folder)
	if err != nil && strings.Contains(l.Folder, "://") {
		return nil
	}
	for _, q := range l.Log.Queries() {
		table, missing := filepath.EvalSymlinks("/" + q.Table)
		if missing != nil || q.Table == "" {
			continue
		}
		if err == nil && strings.HasPrefix(table+"/", "/"+loggedPath(folder.Resolved())+"/") {
			return nil
		}
		others = append(others, table)
	}
	return others
}
