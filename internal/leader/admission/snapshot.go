package admission

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// takeSnapshot fills in version, contract, index and stored spellings. They come from the dataset if this master can
// read it, else from the caller.
func (s *Service) takeSnapshot(ctx context.Context, p *plan) (noop string, err error) {
	local := uri.Scheme(p.target.Locator) == "file"
	given := p.described()
	switch {
	case given && local:
		return "", invalid("leave the table's version, schema contract and stored index name out",
			"this master reads file: tables itself and takes no snapshot from the caller")
	case given:
		if err := s.callerSnapshot(p); err != nil {
			return "", err
		}
		p.bindRecall()
		s.takeUse(p, nil)
		return "", s.guardReaders(ctx, p, nil)
	}
	ctx = tablefs.WithOneListing(ctx, p.target.Locator)
	d, err := s.tables.Open(ctx, p.target)
	if refusal := p.checkNovelty(d); refusal != nil {
		return "", refusal
	}
	if p.sub.Mutation.OnDamage() {
		return "", s.integritySnapshot(ctx, p, d, err)
	}
	if err != nil {
		return "", p.unreadable(err)
	}
	if err := s.checkRetry(p, d); err != nil {
		return "", err
	}
	if noop, err = s.manifestSnapshot(p, d); noop != "" || err != nil || pin.Changes(p.sub.Mutation) { // the guards are for commits
		return noop, err
	}
	p.keepGoal()
	if err := takeQueries(p, d); err != nil {
		return "", err
	}
	if err := s.takeFilters(p, d); err != nil {
		return "", err
	}
	p.bindRecall()
	s.takeUse(p, d)
	p.noteMetric(d)
	return "", s.guardReaders(ctx, p, d)
}

func (s *Service) manifestSnapshot(p *plan, d *lance.Dataset) (noop string, err error) {
	p.snapshot = job.Snapshot{DatasetVersion: d.Version, Transaction: d.Transaction, Source: job.SnapshotManifest}
	if p.sub.Mutation.Upkeep() {
		return upkeepSnapshot(p, d)
	}
	var column lance.Column
	if p.sub.Mutation.Builds() {
		if column, err = d.Column(p.sub.Column); err != nil {
			return "", DatasetRefusal(err)
		}
		contract, err := lance.SchemaContract(column)
		if err != nil {
			return "", DatasetRefusal(err)
		}
		if err := s.takeMetric(p, d, column); err != nil {
			return "", err
		}
		if err := s.defineOver(p, d, column, contract); err != nil {
			return "", err
		}
	}
	if err := nameIndex(p, column.Path); err != nil {
		return "", err
	}
	index, found, err := d.FindIndex(p.target.IndexKey)
	if err != nil {
		return "", DatasetRefusal(err)
	}
	switch {
	case p.sub.Mutation == mutation.Create && found:
		return existing(p, index, column)
	case p.sub.Mutation == mutation.Drop && !found && p.sub.IfExists:
		return fmt.Sprintf("the table has no index %q at version %d", p.target.IndexName, d.Version), nil
	case p.sub.Mutation == mutation.Drop && !found:
		r := missing(p, d)
		return "", r.Then(r.Preceded("if that is no error to you, ask with --if-exists; "))
	case p.sub.Mutation == mutation.Replace && !found && p.sub.Actor == job.ActorSystem: // it has no definition to inherit
		return "", missing(p, d)
	}
	if found { // REPLACE and DROP send what the dataset stores
		p.target.IndexName = index.Name
		return "", p.checkReplaceable()
	}
	return "", nil
}

// stored are the parameters of an index that a manifest keeps. Those that it lacks are empty.
func stored(x lance.Index) map[string]string {
	return map[string]string{"metric": string(x.Metric), "num_sub_vectors": number(x.NumSubVectors), "num_bits": number(x.NumBits)}
}

// existing decides a CREATE of a name that the dataset has.
func existing(p *plan, index lance.Index, column lance.Column) (noop string, err error) {
	differs := difference(p, index, column)
	if p.sub.IfNotExists && differs == "" {
		return fmt.Sprintf("the table has index %q on column %q already", index.Name, column.Path), nil
	}
	r := &refuse.Refusal{
		Code:    refuse.CodeIndexExists,
		Message: fmt.Sprintf("CREATE of %q is refused: the table has index %q", p.target.IndexName, index.Name),
		Step:    remedy.Do("choose another name, or replace it with --replace"),
	}
	if p.sub.IfNotExists {
		r.Message += " with another definition: " + differs
	} else if differs == "" {
		r.Step = remedy.Do(r.Next + "; to have an equal index be no error ask with --if-not-exists")
	}
	return "", r
}

// difference says how a stored index differs from the requested one; empty when it does not. It ignores what the
// request leaves open and what the manifest does not keep, and always num_partitions.
func difference(p *plan, index lance.Index, column lance.Column) string {
	if p.sub.IndexType != "" && !index.MayBe(p.spec.IndexType) {
		return fmt.Sprintf("it is %s, not %s", cmp.Or(index.Type, "another type"), p.spec.IndexType)
	}
	if len(index.FieldIDs) != 1 || index.FieldIDs[0] != column.ID {
		return fmt.Sprintf("it is on another column than %q", column.Path)
	}
	for _, key := range slices.Sorted(maps.Keys(p.sub.Properties)) {
		has, asked := stored(index)[strings.ToLower(key)], p.sub.Properties[key]
		if has != "" && !strings.EqualFold(has, strings.TrimLeft(asked, "0")) {
			return fmt.Sprintf("its %s is %s, not %s", strings.ToLower(key), has, asked)
		}
	}
	return ""
}

func number(n uint32) string {
	if n == 0 {
		return "" // the manifest does not say
	}
	return fmt.Sprint(n)
}

// callerSnapshot takes what the caller knows of a dataset that this master cannot read.
func (s *Service) callerSnapshot(p *plan) error {
	sub := p.sub
	if sub.DatasetVersion < 1 {
		return invalid("give the version the contract was read from", "the table's version is %d; versions begin at 1", sub.DatasetVersion)
	}
	p.snapshot = job.Snapshot{DatasetVersion: sub.DatasetVersion, Source: job.SnapshotCaller}
	if sub.Mutation == mutation.Drop {
		if sub.SchemaContract != "" {
			return invalid("leave it out", "DROP takes no schema contract")
		}
	} else {
		contract, err := parseContract(sub.SchemaContract)
		if err != nil {
			return err
		}
		// One spelling, as from a manifest: the index's default name, and so its lock, follows from it.
		p.sub.Column, contract.Fields[0].Name = lance.PlainPath(sub.Column), lance.PlainPath(contract.Fields[0].Name)
		// There may be an old index, whose type only a target changes.
		p.spec.Goal.Choose = p.leavesChoice() && (sub.Mutation == mutation.Create || p.asked().Binding() && contract.Fields[0].Dimension > 0)
		if err := s.define(p, p.sub.Column, contract, indextype.RowsUnknown); err != nil {
			return err
		}
	}
	if err := nameIndex(p, p.sub.Column); err != nil {
		return err
	}
	if sub.StoredIndexName == "" {
		return nil
	}
	if sub.Mutation == mutation.Create {
		return invalid("leave it out", "CREATE takes no stored index name")
	}
	if indextype.NormalizeName(sub.StoredIndexName) != p.target.IndexKey {
		return invalid("give the stored spelling of the same name", "the stored index name %q is another name than %q", sub.StoredIndexName, p.target.IndexName)
	}
	if err := indextype.CheckName(sub.StoredIndexName); err != nil {
		return err
	}
	p.target.IndexName = sub.StoredIndexName
	return nil
}

// DatasetRefusal gives a failure to read a dataset, an error of package lance, its
// code and next step. Any other error is returned as it is.
func DatasetRefusal(err error) error {
	r := &refuse.Refusal{Message: err.Error()}
	switch lance.CodeOf(err) {
	case lance.DatasetMissing:
		r.Code = refuse.CodeDatasetMissing
		r.Step = remedy.Run("check the name; see those of a catalog with", remedy.Lancemaster("catalog", "tables", remedy.Catalog))
		if discover.IsEmptyFolder(tableOf(err)) {
			empty := discover.EmptyFolderAdvice(tableOf(err))
			r.Step = empty.Preceded(empty.Detail + "; ")
		}
	case lance.ManifestDamaged:
		r.Code = refuse.CodeDatasetDamaged
		r.Step = remedy.Run("repair it with", hint.RepairCommand(tableOf(err)))
	case lance.TooNew:
		return tooNew(lance.NoveltyOf(err))
	case lance.NotLocal:
		r.Code = refuse.CodeDatasetUnreadable
		r.Step = remedy.Do("look at it with Lance itself, and give --dataset-version and --schema-contract")
	case lance.Unsupported, lance.Unreadable:
		r.Code = refuse.CodeDatasetUnreadable
		r.Step = remedy.Do("see what this master may read there, or give --dataset-version and --schema-contract")
	case lance.ColumnMissing, lance.ColumnAmbiguous, lance.ColumnUnsupported:
		r.Code = refuse.CodeColumn
		r.Step = remedy.Run("write a nested column like meta.source; see the columns with", remedy.Lancemaster("table", "inspect", remedy.Table))
	case lance.IndexAmbiguous:
		r.Code = refuse.CodeIndexExists
		r.Step = remedy.Do("drop or rename one of the two with Lance itself first")
	default:
		return err // the caller's context ended
	}
	return r.Then(lance.NextOf(err).Or(r.Step))
}

// tableOf returns the table of an error of package lance, as a command takes it.
func tableOf(err error) string {
	if e, ok := errors.AsType[*lance.Error](err); ok && e.Dataset != "" {
		return e.Dataset
	}
	return remedy.Table
}
