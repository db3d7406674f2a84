package job

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Cluster returns the cluster's own record; ClusterID is 0 before formation.
func (l *Live) Cluster() Cluster { return l.cluster }

// Settings returns the settings in force: the defaults before formation.
func (l *Live) Settings() settings.Settings { return l.settings }

// SettingValues returns the settings in force in canonical spelling, sorted by name.
func (l *Live) SettingValues() []settings.Value { return l.settings.Values() }

// Job returns a job that is open or owes a late refresh, or nil.
func (l *Live) Job(id ID) *Record { return l.jobs[id] }

// FenceOwner returns the job that holds this fence.
func (l *Live) FenceOwner(k FenceKey) (ID, bool) {
	id, held := l.fences[k]
	return id, held
}

// Unresolved counts the jobs that hold a fence.
func (l *Live) Unresolved() int { return len(l.fences) }

// UnresolvedInCatalog counts the jobs of a catalog that hold a fence.
func (l *Live) UnresolvedInCatalog(name string) int { return l.unresolvedInCatalog[name] }

// UnresolvedAtTable counts the jobs of a dataset that hold a fence.
func (l *Live) UnresolvedAtTable(k TableKey) int { return l.unresolvedAtTable[k] }

// OpenInCatalog counts the open jobs of a catalog.
func (l *Live) OpenInCatalog(name string) int { return l.openInCatalog[name] }

// OpenJobs lists the jobs that are open or owe a late refresh, ascending.
func (l *Live) OpenJobs() []ID { return slices.Clone(l.all) }

// SlotsHeld counts the slots held on a backend.
func (l *Live) SlotsHeld(id BackendID) int { return len(l.slots[id]) }

// SlotHolders returns the jobs that hold a backend's slots, ascending.
func (l *Live) SlotHolders(id BackendID) []*Record { return l.records(l.slots[id]) }

// Catalog returns a catalog by name, or nil. The empty name is
// that of the tables in no catalog.
func (l *Live) Catalog(name string) *catalog.Catalog {
	if name == "" {
		return &catalog.Unnamed
	}
	return l.catalogs[name]
}

// Backend returns a backend by id, or nil.
func (l *Live) Backend(id BackendID) *Backend { return l.backends[id] }

// BackendAt returns the backend that claims either port of an address.
func (l *Live) BackendAt(a Address) (BackendID, bool) {
	for _, p := range a.ports() {
		if id, taken := l.ports[p]; taken {
			return id, true
		}
	}
	return 0, false
}

// Catalogs returns the catalogs, sorted by name.
func (l *Live) Catalogs() []*catalog.Catalog {
	return slices.SortedFunc(maps.Values(l.catalogs), func(a, b *catalog.Catalog) int { return cmp.Compare(a.Name, b.Name) })
}

// Backends returns the backends, sorted by id.
func (l *Live) Backends() []*Backend { return slices.Clone(l.byID) }

// Members returns the registered members, sorted by node id.
func (l *Live) Members() []*Member {
	return slices.SortedFunc(maps.Values(l.members), func(a, b *Member) int { return cmp.Compare(a.NodeID, b.NodeID) })
}

// Member returns a member by node id, or nil.
func (l *Live) Member(nodeID string) *Member { return l.members[nodeID] }

// Tokens returns the access tokens, sorted by name.
func (l *Live) Tokens() []*Token {
	return slices.SortedFunc(maps.Values(l.tokens), func(a, b *Token) int { return cmp.Compare(a.Name, b.Name) })
}

// Rules returns the rules of upkeep, sorted by pattern.
func (l *Live) Rules() []*rule.Rule {
	return slices.SortedFunc(maps.Values(l.rules), func(a, b *rule.Rule) int { return cmp.Compare(a.Tables, b.Tables) })
}

// Observed returns what was seen of the tables' applications.
func (l *Live) Observed() usage.Tables { return l.observed }

// RuleInForce returns that of a table with what was learned of it, or nil.
func (l *Live) RuleInForce(t Target) *rule.Rule {
	catalogs := l.Catalogs()
	return UsageOf(l.observed, catalogs, t).Into(RuleOf(l.Rules(), catalogs, t))
}

// Token returns an access token by name, or nil.
func (l *Live) Token(name string) *Token { return l.tokens[name] }

// Jobs returns the jobs that are open or owe a late refresh, ascending.
func (l *Live) Jobs() []*Record { return l.records(l.all) }

// Running returns the RUNNING jobs, ascending.
func (l *Live) Running() []*Record { return l.records(l.running) }

// RefreshQueue returns the terminal jobs whose refresh, or late refresh, is still
// to be done, ascending.
func (l *Live) RefreshQueue() []*Record { return l.records(l.refresh) }

func (l *Live) records(ids idSet) []*Record {
	records := make([]*Record, len(ids))
	for i, id := range ids {
		records[i] = l.jobs[id]
	}
	return records
}
