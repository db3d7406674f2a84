package compat

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
)

// Requests is what RepeatedRequest reads of the state.
type Requests interface {
	Read(func(*job.Live))
	Job(job.ID) (*job.Record, error)
	Request(creator, requestID string) (job.ID, bool, error)
	Requests(requestID string) ([]job.ID, error)
}

// RepeatedRequest returns the job that release 0d1a8c6 admitted for a request, or nil. It refuses a request id that
// was used there for another request.
//
// The stored hash is of the old request's spelling, so the request is compared with the job. Callers without
// credentials had names of their own choice then, and are all one caller today.
func RepeatedRequest(state Requests, sub job.Submission) (*job.Record, error) {
	ids, err := requestsOf(state, sub)
	var conflict error
	for _, id := range ids {
		r, err := state.Job(id)
		if err != nil {
			return nil, err
		}
		if r == nil || r.Spec.UUID != format1UUID(r.CreatedAt, r.Creator, r.RequestID, r.Target.IndexKey) ||
			r.Creator != sub.Actor && !strings.HasPrefix(r.Creator, job.Unverified) {
			continue
		}
		if sameTable(state, sub, r.Target) && sameWork(sub, r) && sameSnapshot(sub, r) {
			return r, nil
		}
		conflict = job.RequestConflict(r)
	}
	return nil, cmp.Or(err, conflict)
}

func requestsOf(state Requests, sub job.Submission) ([]job.ID, error) {
	if sub.Actor == job.ActorAnonymous {
		return state.Requests(sub.RequestID)
	}
	id, found, err := state.Request(sub.Actor, sub.RequestID)
	if !found {
		return nil, err
	}
	return []job.ID{id}, nil
}

// unsaidOr reports whether a request leaves a value out, or gives the job's.
func unsaidOr[T comparable](given, stored T) bool { return cmp.Or(given, stored) == stored }

func sameTable(state Requests, sub job.Submission, t job.Target) (same bool) {
	state.Read(func(l *job.Live) {
		given, refusal := job.Locate(l, sub.Table)
		same = refusal == nil && given == job.Respell(l.Catalogs(), t.Locator)
	})
	return same && unsaidOr(sub.Catalog, t.Catalog) && unsaidOr(sub.Database, t.Database) && unsaidOr(sub.Name, t.Table)
}

func sameWork(sub job.Submission, r *job.Record) bool {
	s := r.Spec
	onlyOldOptions := sub.Recall == 0 && sub.MaxSize == 0 && len(sub.Queries) == 0 && sub.Engine == "" && sub.OlderThan == 0 &&
		sub.OldestReader == s.OldestReader
	return onlyOldOptions && cmp.Or(sub.Mutation, job.MutationCreate) == s.Mutation &&
		sub.IfNotExists == s.IfNotExists && sub.IfExists == s.IfExists &&
		job.NormalizeIndexName(cmp.Or(sub.IndexName, sub.Column+"_idx")) == r.Target.IndexKey &&
		strings.EqualFold(sub.Column, s.Column) && strings.EqualFold(sub.IndexType, string(s.IndexType)) &&
		unsaidOr(sub.ExecuteDeadline, s.ExecuteDeadline) && sameProperties(sub.Properties, s)
}

func sameSnapshot(sub job.Submission, r *job.Record) bool {
	if sub.DatasetVersion == 0 {
		return r.Snapshot.Source != job.SnapshotCaller
	}
	return sub.DatasetVersion == r.Snapshot.DatasetVersion && unsaidOr(sub.StoredIndexName, r.Target.IndexName) &&
		sameDocument(sub.SchemaContract, r.Snapshot.SchemaContract)
}

func sameDocument(a, b string) bool {
	var x, y any
	return a == b || json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x, y)
}

// sameProperties fills in the defaults of IVF_PQ, the only type that had properties.
func sameProperties(given map[string]string, s job.Spec) bool {
	var stored map[string]string
	if json.Unmarshal([]byte(s.PropertiesJSON), &stored) != nil {
		return len(given) == 0
	}
	asked := map[string]string{"index_type": string(s.IndexType), "metric": "l2", "num_bits": "8"}
	for key, value := range given {
		if n, err := strconv.Atoi(value); err == nil {
			value = strconv.Itoa(n)
		}
		asked[strings.ToLower(key)] = strings.ToLower(value)
	}
	return maps.Equal(asked, stored)
}
