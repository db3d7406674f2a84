package compat

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

// Requests is what RepeatedRequest reads of the state.
type Requests interface {
	Read(func(*job.Live))
	Job(job.ID) (*job.Record, error)
	Request(creator, requestID string) (job.ID, bool, error)
	Requests(requestID string) ([]job.ID, error)
}

// RepeatedRequest returns the job of a request that its caller and its hash do not lead to, or nil.
//
// A job of release 0.1.0 has the hash of the old request's spelling, so the request is compared with the job. A request
// id that was used there for another request is refused.
//
// A caller without credentials has a name in the old forms and none in today's, and release 0.2.0 dropped the name. So
// such a caller also finds its request without its name, and under any name if it gives none.
func RepeatedRequest(state Requests, sub intake.Submission) (*job.Record, error) {
	ids, err := requestsOf(state, sub)
	var conflict error
	for _, id := range ids {
		r, err := state.Job(id)
		if err != nil {
			return nil, err
		}
		if r == nil || r.Creator != sub.Actor && !withoutCredentials(r.Creator) {
			continue
		}
		converted := r.Spec.UUID == format1UUID(r.CreatedAt, r.Creator, r.RequestID, r.Target.IndexKey)
		if !converted && r.Creator == sub.Actor { // its hash has decided
			continue
		}
		if r.RequestHash == intake.RequestHash(sub) || sameTable(state, sub, r.Target) && sameWork(sub, r) && sameSnapshot(sub, r) {
			return r, nil
		}
		if converted {
			conflict = transition.RequestConflict(r)
		}
	}
	return nil, cmp.Or(err, conflict)
}

func withoutCredentials(actor string) bool {
	return actor == job.ActorAnonymous || strings.HasPrefix(actor, auth.Unverified)
}

func requestsOf(state Requests, sub intake.Submission) (ids []job.ID, err error) {
	if sub.Actor == job.ActorAnonymous {
		return state.Requests(sub.RequestID)
	}
	creators := []string{sub.Actor}
	if withoutCredentials(sub.Actor) {
		creators = append(creators, job.ActorAnonymous)
	}
	for _, creator := range creators {
		id, found, err := state.Request(creator, sub.RequestID)
		if err != nil {
			return nil, err
		}
		if found {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// unsaidOr reports whether a request leaves a value out, or gives the job's.
func unsaidOr[T comparable](given, stored T) bool { return cmp.Or(given, stored) == stored }

func sameTable(state Requests, sub intake.Submission, t job.Target) (same bool) {
	state.Read(func(l *job.Live) {
		given, refusal := catalog.Locate(l, sub.Table)
		same = refusal == nil && given == catalog.Respell(l.Catalogs(), t.Locator)
	})
	return same && unsaidOr(sub.Catalog, t.Catalog) && unsaidOr(sub.Database, t.Database) && unsaidOr(sub.Name, t.Table)
}

func sameWork(sub intake.Submission, r *job.Record) bool {
	s := r.Spec
	onlyOldOptions := sub.Recall == 0 && sub.MaxSize == 0 && sub.Filters == nil && len(sub.Queries) == 0 && sub.Engine == "" &&
		reflect.DeepEqual(sub.Options, job.Options{OldestReader: s.OldestReader})
	return onlyOldOptions && cmp.Or(sub.Mutation, mutation.Create) == s.Mutation &&
		sub.IfNotExists == s.IfNotExists && sub.IfExists == s.IfExists &&
		indextype.NormalizeName(cmp.Or(sub.IndexName, sub.Column+"_idx")) == r.Target.IndexKey &&
		strings.EqualFold(sub.Column, s.Column) && strings.EqualFold(sub.IndexType, string(s.IndexType)) &&
		unsaidOr(sub.ExecuteDeadline, s.ExecuteDeadline) && sameProperties(sub.Properties, s)
}

func sameSnapshot(sub intake.Submission, r *job.Record) bool {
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
	asked := map[string]string{"index_type": string(s.IndexType)}
	maps.Copy(asked, oldVectorDefaults)
	for key, value := range given {
		if n, err := strconv.Atoi(value); err == nil {
			value = strconv.Itoa(n)
		}
		asked[strings.ToLower(key)] = strings.ToLower(value)
	}
	return maps.Equal(asked, stored)
}
