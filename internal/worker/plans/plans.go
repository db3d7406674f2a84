// Package plans answers the questions of a job's engine with the code that the leader plans by: what a cleanup deletes (package
// liveness, asked by engine/safety/plan.py), and what is merged (package tiers, asked by engine/maintenance/tiers.py).
package plans

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

// Question is one step of a plan.
type Question struct {
	Ask     string
	ByLance bool    `json:"by_lance"` // it is about the plan of Lance's own cleanup, which a job may need beside its own
	Branch  string  // the plan is for this branch, as a table of its own
	NowNs   int64   `json:"now_ns"`
	Keep    []int64 // versions that the engine has found a reason to keep

	Terms         liveness.Terms // of "make"; "kept" takes only Lent
	Retired       []int64        // of "witnesses"
	WithoutValues []int64        `json:"without_values"` // of "witnesses"
	Paths         []string       // of "returned", "named" and "orphans"
	Merge         Merge          // of "groups" and "tails"
}

// Answer has the fields that belong to its question, or only a failure.
type Answer struct {
	Failure *Failure `json:"failure,omitzero"`

	// Of each question that can change the plan.
	Going []int64 `json:"going,omitzero"`

	// Of "make" and "recheck". They list only the versions and roots that are new. "dates" has only numbers and times.
	Versions []version `json:"versions,omitzero"`
	Roots    []string  `json:"roots,omitzero"`
	InTable  []int64   `json:"in_table,omitzero"` // of the versions that go

	// Of "make".
	Files    []file             `json:"files,omitzero"`
	Retained int64              `json:"retained,omitzero"`
	Dropped  map[string]float64 `json:"dropped,omitzero"` // with the times of their repairs

	Recoveries []liveness.Recovery `json:"recoveries,omitzero"`
	Evidence   *liveness.Evidence  `json:"evidence,omitzero"`
	Witnesses  *liveness.Witnesses `json:"witnesses,omitzero"`
	Spared     *liveness.Spared    `json:"spared,omitzero"`

	// Of "dead".
	Released    []string `json:"released,omitzero"`
	Unnamed     []string `json:"unnamed,omitzero"`
	Checkpoints []string `json:"checkpoints,omitzero"` // unnamed too

	Paths []string `json:"paths,omitzero"` // of "named" and "orphans"

	Groups [][]uint64 `json:"groups,omitzero"`
	Tails  *tails     `json:"tails,omitzero"`

	Kept *liveness.Kept `json:"kept,omitzero"`
}

// MarshalJSON writes an empty list as one, and not as null.
func (a Answer) MarshalJSON() ([]byte, error) {
	type plain Answer
	return json.Marshal(plain(a), jsontext.AllowInvalidUTF8(true))
}

// All times are in seconds since 1970, as Python has them.
type (
	file struct {
		Path     string  `json:"path"`
		Size     int64   `json:"size"`
		Modified float64 `json:"modified"`
		Arrived  float64 `json:"arrived"`
	}
	version struct {
		Number      int64   `json:"number"`
		Manifest    string  `json:"manifest"`
		Transaction string  `json:"transaction"`
		Operation   int32   `json:"operation"`
		Committed   float64 `json:"committed"`
	}
)

func seconds(t time.Time) float64 { return float64(t.Unix()) + float64(t.Nanosecond())/1e9 }

// Planner holds the plans of one attempt at a job. It is for one goroutine.
type Planner struct {
	Limits tiers.Limits

	own, byLance *liveness.Plan
	holders      *liveness.Holders
}

// Answer answers a question about a table. A question that fails ends its plan, which may be incomplete then.
func (p *Planner) Answer(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, q Question) Answer {
	switch q.Ask {
	case "groups":
		return Answer{Groups: q.Merge.groups(p.Limits)}
	case "tails":
		return Answer{Tails: q.Merge.tails(p.Limits)}
	case "kept":
		return p.kept(ctx, files, locator, options, q.Terms.Lent)
	}
	slot := &p.own
	if q.ByLance {
		slot = &p.byLance
	}
	// A disk that hangs keeps the step, and so its plan, beyond the end of the context.
	s := &step{Question: q, plan: *slot, now: time.Unix(0, q.NowNs)}
	*slot = nil
	answer, err := tablefs.InTime(ctx, readingTime, locator, func(ctx context.Context) (Answer, error) {
		in, err := files.Open(ctx, locator, options)
		if err != nil {
			return Answer{}, err
		}
		if q.Branch != "" {
			in = in.In(lance.BranchesDir + q.Branch)
		}
		return s.answer(ctx, in)
	})
	if err != nil {
		return Answer{Failure: FailureOf(err)}
	}
	*slot = s.plan
	return answer
}

// kept reads the table's holders once, and compares them with the version that is the newest at each question.
func (p *Planner) kept(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, lent []int64) Answer {
	type reading struct {
		holders *liveness.Holders
		kept    liveness.Kept
	}
	known := p.holders
	r, err := tablefs.InTime(tablefs.WithOneListing(ctx, locator), readingTime, locator, func(ctx context.Context) (r reading, _ error) {
		in, err := files.Open(ctx, locator, options)
		r.holders = known
		if err == nil && known == nil {
			r.holders, err = liveness.ReadHolders(ctx, in, lent)
		}
		if err == nil {
			r.kept, err = r.holders.Weigh(ctx, in)
		}
		return r, err
	})
	if err != nil {
		return Answer{Failure: FailureOf(err)}
	}
	p.holders = r.holders
	return Answer{Kept: &r.kept}
}

// readingTime only ends a hang. The job's deadline usually comes first.
const readingTime = 6 * time.Hour

type step struct {
	Question
	plan *liveness.Plan
	now  time.Time
}

func (s *step) answer(ctx context.Context, in tablefs.Folder) (a Answer, err error) {
	if s.Ask == "dates" {
		return s.dates(ctx, in)
	}
	if s.Ask != "make" {
		if s.plan == nil {
			return a, errors.New("there is no plan")
		}
		s.plan.Keep(s.Keep...)
	}
	switch s.Ask {
	case "make":
		a, err = s.make(ctx, in)
	case "recheck":
		versions, roots := len(s.plan.Versions()), len(s.plan.Roots())
		err = s.plan.Recheck(ctx, in, s.now)
		a = s.news(versions, roots)
	case "returned":
		a.Recoveries = s.plan.KeepReturned(s.Paths)
	case "evidence":
		a.Evidence = new(s.plan.KeepEvidence())
	case "witnesses":
		a.Witnesses = new(s.plan.KeepWitnesses(s.Retired, s.WithoutValues))
	case "dead":
		dead := s.plan.Dead()
		unnamed, checkpoints := s.plan.SplitCheckpoints(dead.Unnamed)
		return Answer{Released: pathsOf(dead.Released), Unnamed: pathsOf(unnamed), Checkpoints: pathsOf(checkpoints)}, nil
	case "spared":
		return Answer{Spared: new(s.plan.Spared())}, nil
	case "named":
		return s.named(), nil
	case "orphans":
		return Answer{Paths: pathsOf(s.plan.Orphans(ctx, in, s.now, s.plan.Listed(s.Paths)))}, ctx.Err()
	default:
		err = fmt.Errorf("there is no question %q", s.Ask)
	}
	if err == nil {
		a.Going = append([]int64{}, s.plan.Going()...) // an empty list is an answer, too
	}
	return a, err
}

func (s *step) make(ctx context.Context, in tablefs.Folder) (a Answer, err error) {
	s.Terms.At = s.now
	s.Terms.ByLance = s.ByLance
	if s.plan, err = liveness.Make(ctx, in, s.Terms); err != nil {
		return a, err
	}
	a = s.news(0, 0)
	a.Retained = s.plan.Retained()
	a.Files = make([]file, len(s.plan.Files))
	for i, f := range s.plan.Files {
		a.Files[i] = file{f.Path, f.Size, seconds(f.Modified), seconds(f.Arrived)}
	}
	a.Dropped = map[string]float64{}
	for _, f := range s.plan.Dropped() {
		a.Dropped[f.Path] = seconds(f.Repaired)
	}
	return a, nil
}

func (s *step) dates(ctx context.Context, in tablefs.Folder) (a Answer, _ error) {
	dates, err := liveness.Dates(ctx, in, s.now)
	for number, at := range dates {
		a.Versions = append(a.Versions, version{Number: number, Committed: seconds(at)})
	}
	return a, err
}

// news lists the versions and the roots after the known ones.
func (s *step) news(versions, roots int) (a Answer) {
	for _, v := range s.plan.Versions()[versions:] {
		a.Versions = append(a.Versions, version{v.Number, v.File.Path, v.Transaction, v.Operation, seconds(v.Committed)})
	}
	a.Roots = s.plan.Roots()[roots:]
	for _, number := range s.plan.Going() {
		if s.plan.InTable(number) {
			a.InTable = append(a.InTable, number)
		}
	}
	return a
}

func (s *step) named() (a Answer) {
	for _, path := range s.Paths {
		if s.plan.IsNamed(path) {
			a.Paths = append(a.Paths, path)
		}
	}
	return a
}

func pathsOf(files []tablefs.Entry) (paths []string) {
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return paths
}
