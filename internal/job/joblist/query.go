// Package joblist has the filter and the pages of a list of jobs.
package joblist

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Bounds on the pages of a list.
const (
	DefaultPageLimit = 100
	MaxPageLimit     = 1000
)

// Query selects jobs, the newest first. A zero field does not restrict.
type Query struct {
	States        []job.State
	Failed        bool   // also, or without States only, the jobs that failed
	Search        string // a part of the table's name or URI, or of the index's name, in any case
	RefreshStates []job.RefreshState
	Open          *bool // holds a fence or a slot
	Unresolved    *bool // holds its fence
	Catalog       string
	Database      string
	Table         string
	Locator       string // normalized
	IndexKey      string // normalized
	Backend       job.BackendID
	Since         times.Millis // created at or after
	Until         times.Millis // created before
	Limit         int          // 1..MaxPageLimit
	// Visible says whether the caller may know of a table; nil: of all.
	Visible func(job.Target) bool
	// Also is a further condition, or nil. It is asked once of each job that meets all others, in the order of the list.
	Also func(*job.Record) bool
	// PageToken continues after the page that returned it; empty begins at the newest job.
	PageToken string
}

// IndexedStates are the states that a selected job can be in; none if it can be in any.
func (q Query) IndexedStates() []job.State {
	if q.Failed {
		return append(slices.Clone(q.States), job.StateNotCommitted, job.StateUnknown)
	}
	return q.States
}

// Accepts checks the conditions that no index answers.
func (q Query) Accepts(r *job.Record) bool {
	if q.Failed && !r.Failed() && !slices.Contains(q.States, r.State) {
		return false
	}
	if q.Visible != nil && !q.Visible(r.Target) {
		return false
	}
	t, part := r.Target, strings.ToLower(q.Search)
	names := []string{t.IndexName, t.DisplayName()}
	if strings.Contains(part, "/") { // a word alone would find every table below a root that has it
		names = append(names, t.Locator)
	}
	found := slices.ContainsFunc(names, func(name string) bool { return strings.Contains(strings.ToLower(name), part) })
	return found && (q.Also == nil || q.Also(r))
}

// Page is one page of jobs.
type Page struct {
	Jobs []*job.Record
	Next string // the token of the next page; empty on the last
}
