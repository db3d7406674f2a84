package admission

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// checkUpkeep makes the checks of requests that keep a table healthy.
func checkUpkeep(p *plan) error {
	switch sub := p.sub; {
	case !sub.Mutation.NamesIndex() && sub.IndexName != "":
		return invalid("leave it out", "%s takes no index name", sub.Mutation)
	case sub.DatasetVersion != 0 || sub.StoredIndexName != "" || sub.SchemaContract != "":
		return invalid("leave the table's version and what belongs to it out", "%s needs a table that the master can read", sub.Mutation)
	}
	if p.sub.Mutation == mutation.Cleanup && p.sub.OlderThan == 0 && !p.sub.Reclaim {
		p.spec.OlderThan = max(rule.UsualRetention, job.LeastRetention(p.settings))
	}
	return nil
}

// upkeepSnapshot is manifestSnapshot for upkeep. Only a job on indexes needs to know the table's indexes.
func upkeepSnapshot(p *plan, d *lance.Dataset) (noop string, err error) {
	p.target.IndexKey = job.FenceName(p.sub.Mutation, p.sub.IndexName)
	if p.sub.Mutation == mutation.Cleanup && p.sub.OlderThan == 0 && !p.sub.Reclaim {
		p.spec.OlderThan = max(p.spec.OlderThan, d.Retention)
	}
	switch {
	case p.sub.Mutation == mutation.Erase: // it may rewrite any version, so no cleanup must remove one meanwhile
		p.snapshot = job.Snapshot{DatasetVersion: 1, Source: job.SnapshotManifest}
		return "", nil
	case !p.sub.Mutation.NamesIndex():
		return "", nil
	case p.sub.IndexName == "":
		for _, index := range d.Indexes {
			if !strings.HasPrefix(index.Name, indextype.ReservedPrefix) {
				return "", nil
			}
		}
		return fmt.Sprintf("the table has no index at version %d", d.Version), nil
	}
	if err := nameIndex(p, ""); err != nil {
		return "", err
	}
	index, found, err := d.FindIndex(p.target.IndexKey)
	if err != nil {
		return "", DatasetRefusal(err)
	}
	if !found {
		return "", missing(p, d)
	}
	p.target.IndexName, p.target.IndexKey = index.Name, job.FenceName(p.sub.Mutation, p.sub.IndexName)
	return "", nil
}

// missing refuses to change an index that the dataset does not have.
func missing(p *plan, d *lance.Dataset) *refuse.Refusal {
	next := hint.SeeIndexes(remedy.Table)
	if names := indexesOn(d, p.target.IndexName); len(names) > 0 {
		next = remedy.Do("that is a column; name its index: " + strings.Join(names, " or "))
	}
	return &refuse.Refusal{
		Code:    refuse.CodeIndexMissing,
		Message: fmt.Sprintf("%s of %q is refused: the table has no such index at version %d", p.sub.Mutation, p.target.IndexName, d.Version),
		Step:    next,
	}
}

// indexesOn names the indexes of a column, if there is such a column.
func indexesOn(d *lance.Dataset, path string) (names []string) {
	column, err := d.Column(path)
	if err != nil {
		return nil
	}
	for _, index := range d.Indexes {
		if name := safetext.Quoted(index.Name); slices.Contains(index.FieldIDs, column.ID) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
