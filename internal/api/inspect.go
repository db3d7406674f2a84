package api

import (
	"context"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Inspect names a table to look at.
type Inspect struct {
	Table   string `query:"table" required:"true" doc:"as in a submission: lake/items, an address or a path"`
	Catalog string `query:"catalog" doc:"the catalog of an address that is below no catalog's root"`
	Column  string `query:"column" doc:"also show the schema contract of this column"`
	Writes  bool   `query:"writes" doc:"also read from the newest transactions how the application deletes and upserts"`
}

// Table is what the newest version of a table holds.
type Table struct {
	Locator        string       `json:"locator"`
	Version        int64        `json:"version"`
	At             times.Millis `json:"at,omitzero"`
	Column         string       `json:"column,omitzero"`
	SchemaContract string       `json:"schema_contract_json,omitzero"`
	Fields         []Field      `json:"fields"`
	Indexes        []Index      `json:"indexes"`
	Locks          []IndexLock  `json:"held" doc:"the indexes that jobs lock"`

	Quality []planner.IndexQuality `json:"quality,omitzero" doc:"of the indexes that have a measurement or a target"`
	Writes  *inspect.Writes        `json:"writes,omitzero" doc:"if they were asked for"`
}

// Field is one column, or a part of one.
type Field struct {
	ID       int32  `json:"id"`
	ParentID int32  `json:"parent_id" doc:"-1 for a column"`
	Name     string `json:"name"`
	Type     string `json:"type"`
	Nullable bool   `json:"nullable"`
}

// Index is one index of a table.
type Index struct {
	Name           string       `json:"name"`
	Type           string       `json:"type"`
	Columns        []string     `json:"columns"`
	Path           string       `json:"path,omitzero" doc:"of the first column, as meta.source"`
	DatasetVersion int64        `json:"dataset_version"`
	Metric         string       `json:"metric,omitzero"`
	NumBits        uint32       `json:"num_bits,omitzero"`
	NumSubVectors  uint32       `json:"num_sub_vectors,omitzero"`
	UUID           string       `json:"uuid"`
	CreatedAt      times.Millis `json:"created_at,omitzero"`
}

// IndexLock is an index name that a job holds.
type IndexLock struct {
	IndexKey string `json:"index_key"`
	Job      job.ID `json:"job_id"`
	Store    string `json:"store,omitzero" doc:"the store identity that the lock is for"`
}

func (s *Server) inspect(ctx context.Context, in *Inspect) (Table, error) {
	found, err := s.finder(ctx)(ctx, in.Table, in.Catalog)
	if err != nil {
		return Table{}, admission.DatasetRefusal(err)
	}
	target, locator := found.Target, found.Locator
	d, err := s.cfg.Open(ctx, target)
	if err != nil {
		return Table{}, unreadable(ctx, locator, admission.DatasetRefusal(err))
	}
	out := table(locator, d)
	if in.Column != "" {
		column, err := d.Column(in.Column)
		if err != nil {
			return Table{}, in.refusal(err)
		}
		contract, err := lance.SchemaContract(column)
		if err != nil {
			return Table{}, in.refusal(err)
		}
		out.Column, out.SchemaContract = column.Path, contract.JSON()
	}
	if in.Writes {
		writes, err := s.cfg.Writes(ctx, target, d)
		if err != nil {
			return Table{}, unreadable(ctx, locator, admission.DatasetRefusal(err))
		}
		out.Writes = &writes
	}
	stored, err := s.cfg.State.TableRecord(target.TableKey())
	if err != nil {
		return Table{}, err
	}
	s.cfg.State.Read(func(l *job.Live) {
		out.Quality = planner.Qualities(l.RuleInForce(target), d, stored.PlannerStatus())
		for _, r := range l.Jobs() {
			if r.HoldsFence() && r.Target.Locator == locator {
				out.Locks = append(out.Locks, IndexLock{IndexKey: r.Target.IndexKey, Job: r.ID, Store: r.Target.Store})
			}
		}
	})
	return out, nil
}

func (in *Inspect) refusal(err error) error {
	err = admission.DatasetRefusal(err)
	if refusal, ok := refuse.As(err); ok {
		refusal.Step = refusal.For(hint.TableArgs(in.Table, in.Catalog)...)
	}
	return err
}

// unreadable gives one answer for everything but a table on the master's own disk. Only callers who may have the master
// read files learn more. Others could find out whether a path exists.
func unreadable(ctx context.Context, locator string, err error) error {
	refusal, ok := refuse.As(err)
	hidden := ok && (refusal.Code == refuse.CodeDatasetMissing || refusal.Code == refuse.CodeDatasetUnreadable)
	if !hidden || may(ctx, authz.RoleOperate) || !strings.HasPrefix(locator, "file:") {
		return err
	}
	return problem(refuse.CodeDatasetMissing, "no table can be read there on the leader's disk",
		"check the path; whoever has the role operate can see what is in the way")
}

func table(locator string, d *lance.Dataset) Table {
	out := Table{Locator: locator, Version: d.Version, At: millis(d.Timestamp), Fields: []Field{}, Indexes: []Index{}, Locks: []IndexLock{}}
	for _, f := range d.Fields {
		out.Fields = append(out.Fields, Field{ID: f.ID, ParentID: f.ParentID, Name: f.Name, Type: f.LogicalType, Nullable: f.Nullable})
	}
	for _, x := range d.Indexes {
		index := Index{
			Name: x.Name, Type: string(x.Type), Columns: []string{}, DatasetVersion: x.DatasetVersion, Metric: string(x.Metric),
			NumBits: x.NumBits, NumSubVectors: x.NumSubVectors, UUID: x.UUID, CreatedAt: millis(x.CreatedAt),
		}
		if len(x.FieldIDs) > 0 {
			index.Path = d.PathOf(x.FieldIDs[0])
		}
		if index.Type == "" {
			index.Type = x.TypeURL
		}
		for _, id := range x.FieldIDs {
			if f, ok := d.FieldByID(id); ok {
				index.Columns = append(index.Columns, f.Name)
			}
		}
		out.Indexes = append(out.Indexes, index)
	}
	return out
}
