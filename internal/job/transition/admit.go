package transition

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// admit makes a job PENDING. Nothing is stored unless all of it holds.
func admit(v job.View, p job.Position, c job.Admit) (job.Change, *refuse.Refusal) {
	if c.RequestID != "" {
		if r := knownRequest(v, c); r != nil {
			if r.RequestHash == c.RequestHash {
				return unchanged(r), nil
			}
			return job.Change{}, RequestConflict(r)
		}
	}
	for _, check := range []func() *refuse.Refusal{
		func() *refuse.Refusal { return CheckGate(v) },
		func() *refuse.Refusal { return v.Cluster().DeletionPause.Check(c.Actor, c.Spec) },
		func() *refuse.Refusal { return checkRequestID(c) },
		func() *refuse.Refusal { return unlessChecked(c.Header, checkTarget(c.Target, c.Spec.Mutation)) },
		func() *refuse.Refusal { return checkSpec(v.Cluster().Level, v.Settings(), c.Spec) },
		func() *refuse.Refusal { return checkSnapshot(c.Snapshot, c.Spec.Mutation) },
		func() *refuse.Refusal { return checkStore(v, c.Target) },
		func() *refuse.Refusal { return checkMandate(v, c) },
		func() *refuse.Refusal { return CheckFence(v, c.Target) },
		func() *refuse.Refusal { return CheckQuotas(v, c.Actor, c.Target) },
	} {
		if r := check(); r != nil {
			return job.Change{}, r
		}
	}
	if c.Spec.Mutation == mutation.Cleanup {
		c.Snapshot = keepFrom(v, c)
	}
	return admitted(v, p, c), nil
}

// checkMandate refuses a job whose rule has changed while the request was being prepared.
func checkMandate(v job.View, c job.Admit) *refuse.Refusal {
	if c.Spec.Mandate == nil {
		return nil
	}
	return CheckAdmission(rulebook(v), &job.Record{State: job.StatePending, Target: c.Target, Spec: c.Spec})
}

// CheckAdmission refuses a new job that the rules forbid.
func CheckAdmission(b job.Rulebook, r *job.Record) *refuse.Refusal {
	why := b.Forbids(r)
	if why == "" {
		return nil
	}
	step := remedy.Run("see", remedy.Lancemaster("rule", "list"))
	if r.Spec.OfRule() && len(b.HoldsAgainst(r)) > 0 {
		step = remedy.Do("wait: the rule does the work when the hold has ended")
	}
	return refuse.New(refuse.CodeWrongState, "the job was not started: "+why, step)
}

// keepFrom returns the oldest version that a cleanup must keep. An unfinished job needs all since its own admission, to
// tell how it ended.
func keepFrom(v job.View, c job.Admit) job.Snapshot {
	oldest := c.Snapshot
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		if r != nil && !r.State.Terminal() && r.Target.TableKey() == c.Target.TableKey() && r.Snapshot.DatasetVersion < oldest.DatasetVersion {
			oldest.DatasetVersion, oldest.Transaction = r.Snapshot.DatasetVersion, r.Snapshot.Transaction
		}
	}
	return oldest
}

func admitted(v job.View, p job.Position, c job.Admit) job.Change {
	cluster := v.Cluster()
	cluster.NoteAdmission(c.At)
	r := &job.Record{
		ID: cluster.NextJob, Creator: c.Actor, CreatedAt: c.At, UpdatedAt: c.At,
		Target: c.Target, Spec: c.Spec, Snapshot: c.Snapshot,
		State:       job.StatePending,
		Refresh:     job.Refresh{State: job.RefreshNotRequired},
		LateRefresh: job.Refresh{State: job.RefreshNotRequired},
	}
	if c.RequestID != "" {
		r.RequestID, r.RequestHash = c.RequestID, c.RequestHash
	}
	cluster.NextJob++
	return job.Change{
		Jobs: []job.JobChange{{New: r, Event: &job.Event{
			Job: r.ID, Index: p.Index, Term: p.Term, At: c.At, Actor: c.Actor,
			Kind: job.EventAdmitted, To: r.State,
			FromRefresh: r.Refresh.State, ToRefresh: r.Refresh.State, Reason: c.Spec.Mutation.String(),
		}}},
		Cluster: &cluster,
		Answer:  job.Answer{Job: r},
	}
}

func knownRequest(v job.View, c job.Admit) *job.Record {
	id, ok := v.Request(c.Actor, c.RequestID)
	if !ok {
		return nil
	}
	return v.Job(id)
}

// RequestConflict is the refusal of a request id that its creator has used for
// another body, which became job r.
func RequestConflict(r *job.Record) *refuse.Refusal {
	refusal := refuse.With(refuse.CodeRequestConflict,
		fmt.Sprintf("the request id was used before, with another body, and became job %d", r.ID),
		"use a new request id for a new request")
	refusal.Holder = int64(r.ID)
	return refusal
}

// CheckGate refuses admissions while the gate is closed.
func CheckGate(v interface {
	Cluster() job.Cluster
	Settings() settings.Settings
}) *refuse.Refusal {
	if v.Cluster().Quarantined {
		return refuse.With(refuse.CodeQuarantined, "no job is admitted: the cluster was restored or recovered and has not been reopened",
			"make sure that every master of the older incarnation is stopped and that every backend was restarted"+
				" after that, then reopen the cluster")
	}
	if !v.Settings().AdmissionEnabled {
		return refuse.New(refuse.CodeGateClosed, "no job is admitted: the setting admission.enabled is false",
			remedy.Run("an operator opens the gate with", remedy.Lancemaster("settings", "set", "admission.enabled=true")))
	}
	return nil
}

func checkRequestID(c job.Admit) *refuse.Refusal {
	if r := refuse.CheckLine("the request id", c.RequestID, safetext.MaxName); r != nil {
		return r
	}
	if c.RequestID != "" && c.RequestHash == (job.Hash{}) {
		return refuse.Invalid("the request id comes without the hash of its request")
	}
	return nil
}

func checkTarget(t job.Target, m mutation.Kind) *refuse.Refusal {
	if t.Provider != job.Provider {
		return refuse.Invalid("the provider is not %s", job.Provider)
	}
	if r := refuse.CheckLine("the catalog", t.Catalog, safetext.MaxName); r != nil {
		return r
	}
	for _, f := range []struct{ what, value string }{
		{"the store identity", t.Store},
		{"the database", t.Database},
		{"the table", t.Table},
		{"the URI", t.Locator},
	} {
		if r := refuse.CheckName(f.what, f.value); r != nil {
			return r
		}
	}
	if lock := m.Def().Lock; lock != mutation.LockIndex && (t.IndexName == "" || lock != mutation.LockIndexOrTable) {
		if t.IndexName != "" && !m.NamesIndex() || t.IndexKey != job.FenceName(m, "") {
			return refuse.Invalid("%s is about no single index", m)
		}
		return cmp.Or(refuse.CheckLine("the index name", t.IndexName, safetext.MaxName), checkLocator(t))
	}
	if r := refuse.CheckName("the index name", t.IndexName); r != nil {
		return r
	}
	if r := refuse.CheckName("the normalized index name", t.IndexKey); r != nil {
		return r
	}
	// The stored spelling that REPLACE and DROP carry may be longer than a caller's name may be: upper and lower case
	// differ in length.
	if m == mutation.Create && len(t.IndexName) > indextype.MaxIndexName {
		return refuse.CheckText("the index name", t.IndexName, indextype.MaxIndexName)
	}
	if strings.HasPrefix(t.IndexKey, indextype.ReservedPrefix) {
		return indextype.ReservedName()
	}
	return checkLocator(t)
}

func checkLocator(t job.Target) *refuse.Refusal {
	if uri.Scheme(t.Locator) == "" {
		return refuse.Invalid("the URI is not in its normalized form")
	}
	return nil
}

func checkSpec(level int32, s settings.Settings, spec job.Spec) *refuse.Refusal {
	if !spec.Mutation.Valid() {
		return refuse.Invalid("the mutation is not known")
	}
	if spec.IfNotExists && spec.Mutation != mutation.Create {
		return refuse.Invalid("if_not_exists goes with CREATE only")
	}
	if spec.IfExists && spec.Mutation != mutation.Drop {
		return refuse.Invalid("if_exists goes with DROP only")
	}
	if spec.ExecuteDeadline <= 0 || time.Duration(spec.ExecuteDeadline) > s.MaxExecuteDeadline {
		return refuse.Invalid("the execute deadline is %s; it must be positive and at most"+
			" dispatch.max_execute_deadline, %s", spec.ExecuteDeadline, times.FormatDuration(s.MaxExecuteDeadline))
	}
	if spec.MaxNumPartitions <= 0 || spec.MaxNumSubVectors <= 0 {
		return refuse.Invalid("the bounds on partitions and sub-vectors must be positive")
	}
	if r := cmp.Or(mutation.CheckLevel(level, spec.Mutation), CheckOlderThan(leastRetention(level, s), spec), CheckEngine(spec),
		indextype.CheckGoal(spec.Mutation, spec.Goal), job.CheckGoalFits(spec), checkQueries(spec),
		spec.Integrity.Check(spec.Mutation), checkUndoes(spec), spec.Pin.CheckJob(spec.Mutation)); r != nil {
		return r
	}
	if spec.Mutation.Builds() {
		return checkDefinition(spec)
	}
	if spec.IndexType != "" || spec.Column != "" || spec.PropertiesJSON != "" {
		return refuse.Invalid("%s takes no index type, column or properties", spec.Mutation)
	}
	return nil
}

// CheckOlderThan refuses a cleanup of versions that are younger than least, and its options in other jobs.
func CheckOlderThan(least times.Duration, spec job.Spec) *refuse.Refusal {
	if refusal := checkReclaim(spec); refusal != nil {
		return refusal
	}
	if spec.Mutation != mutation.Cleanup {
		if spec.OlderThan != 0 && (!spec.Reclaim || !spec.Mutation.ChoosesRows()) {
			return refuse.Invalid("older_than goes with CLEANUP only")
		}
		if spec.FreshHandles {
			return refuse.Invalid("fresh_handles goes with CLEANUP only")
		}
		return nil
	}
	if spec.OlderThan < least && !spec.Reclaim {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("versions younger than %s are kept, and %s was asked for", least, spec.OlderThan), keepLonger)
	}
	return nil
}

func checkReclaim(spec job.Spec) *refuse.Refusal {
	switch cleans := spec.Mutation == mutation.Cleanup; {
	case spec.Reclaim && !cleans && spec.Mutation != mutation.Compact && !spec.Mutation.ChoosesRows():
		return refuse.Invalid("reclaim goes with CLEANUP, COMPACT, FIND and ERASE only")
	case spec.Erase && !cleans && spec.Mutation != mutation.Compact:
		return refuse.Invalid("erase goes with CLEANUP and COMPACT only")
	case !spec.Step.GoesWith(spec.Mutation):
		return refuse.Invalid("step goes with CLEANUP only, and is versions or files")
	case spec.OrphanAge != 0 && !cleans && spec.Mutation != mutation.Find:
		return refuse.Invalid("orphan_age goes with CLEANUP and FIND only")
	case spec.OrphanAge != 0 && time.Duration(spec.OrphanAge) < time.Second:
		return refuse.Invalid("orphan_age must be at least 1s")
	case spec.Reclaim && spec.OlderThan < 0:
		return refuse.Invalid("older_than cannot be negative")
	}
	return nil
}

// CheckEngine refuses to build with what no worker can have.
func CheckEngine(spec job.Spec) *refuse.Refusal {
	if spec.Engine != "" && (spec.Engine != job.EngineRay || !spec.Mutation.Builds()) {
		return refuse.Invalid("the engine can only be %s, and goes with CREATE and REPLACE only", job.EngineRay)
	}
	return nil
}

func checkDefinition(spec job.Spec) *refuse.Refusal {
	if !spec.IndexType.Valid() {
		return refuse.Invalid("the index type is none of %s", indextype.Names())
	}
	if r := refuse.CheckName("the column", spec.Column); r != nil {
		return r
	}
	if r := refuse.CheckText("the properties", spec.PropertiesJSON, indextype.MaxProperties); r != nil {
		return r
	}
	if !spec.Extended && !spec.IndexType.IsBasic(spec.PropertiesJSON) {
		return refuse.Invalid("properties go with the index types that have parameters, and only with them")
	}
	return nil
}

func checkSnapshot(s job.Snapshot, m mutation.Kind) *refuse.Refusal {
	if !s.Source.Valid() {
		return refuse.Invalid("the source of the table's snapshot is neither manifest nor caller")
	}
	if s.DatasetVersion <= 0 {
		return refuse.Invalid("the table's version is %d; it must be positive", s.DatasetVersion)
	}
	if (s.SchemaContract != "") != m.Builds() {
		return refuse.Invalid("CREATE and REPLACE need a schema contract, and the others take none")
	}
	return refuse.CheckText("the schema contract", s.SchemaContract, job.MaxSchemaContract)
}

// checkStore refuses a target whose catalog was removed, replaced or moved to another store since the request was
// prepared. Its fence would stand in the wrong place.
func checkStore(v job.View, t job.Target) *refuse.Refusal {
	c := v.Catalog(t.Catalog)
	if c == nil {
		return catalog.NotFound(t.Catalog)
	}
	above := catalog.Above(v.Catalogs(), t.Locator)
	if t.Catalog == "" && above == nil && !v.Settings().AnyAddress {
		return catalog.NoneAbove()
	}
	rooted := c.ConfinedToRoot() || above != nil
	if catalog.StoreFor(c, t.Locator) != t.Store || rooted && c != above {
		return refuse.With(refuse.CodeInvalid, "the catalogs changed while the request was being prepared", "submit it again")
	}
	return nil
}

// fences is what the locks of a table depend on.
type fences interface {
	FenceOwner(job.FenceKey) (job.ID, bool)
	UnresolvedAtTable(job.TableKey) int
	OpenJobs() []job.ID
	Job(job.ID) *job.Record
}

// CheckFence refuses a target whose index name another job holds, or the whole table. It names the holder and says
// whether waiting helps, but nothing of its request.
func CheckFence(v fences, t job.Target) *refuse.Refusal {
	owner, held := fenceOwner(v, t)
	if !held {
		return nil
	}
	what := fmt.Sprintf("index %q", t.IndexName)
	if holder := v.Job(owner).Target; holder.IndexKey != t.IndexKey || t.IndexName == "" || t.LocksOwnKind() {
		what = holder.Locks()
		if t.IndexKey == job.WholeTable && holder.IndexKey != job.WholeTable {
			what = "the whole table is needed, and " + what
		}
	}
	how := ""
	next := fmt.Sprintf("ask again when it has ended; see what job %d waits for with", owner)
	switch holder := v.Job(owner); {
	case holder.State == job.StateUnknown:
		how = ", which is UNKNOWN and keeps the lock until an operator releases it"
		next = "see how with"
	case holder.Refresh.LastFailure != nil:
		how = ", whose refresh fails"
		next = "ask again when that is repaired; see why with"
	}
	refusal := refuse.New(refuse.CodeFenceHeld, fmt.Sprintf("%s is locked by job %d%s", what, owner, how), remedy.Run(next, owner.Command("explain")))
	refusal.Holder = int64(owner)
	return refusal
}

// fenceOwner finds the job that stands in the way of a target. One that needs the whole table waits for all others, and
// they for it. Only a cleanup and a check run beside anything.
func fenceOwner(v fences, t job.Target) (job.ID, bool) {
	if id, held := v.FenceOwner(t.Fence()); held || t.LocksOwnKind() {
		return id, held
	}
	if t.IndexKey != job.WholeTable {
		t.IndexKey = job.WholeTable
		return v.FenceOwner(t.Fence())
	}
	if v.UnresolvedAtTable(t.TableKey()) == 0 {
		return 0, false
	}
	for _, id := range v.OpenJobs() {
		if r := v.Job(id); r != nil && r.HoldsFence() && r.Target.TableKey() == t.TableKey() && !r.Target.LocksOwnKind() {
			return id, true
		}
	}
	return 0, false
}

// quotas is what the quotas depend on.
type quotas interface {
	fences
	Cluster() job.Cluster
	Settings() settings.Settings
	Unresolved() int
	UnresolvedInCatalog(string) int
}

// heldQuotas counts the jobs that use up the quotas of a catalog and of the cluster. From level 2 on maintenance is outside
// of both, as the workers' slots bound it.
func heldQuotas(v quotas, actor, catalog string) (inCatalog, all int) {
	s := v.Settings()
	inCatalog, all = v.UnresolvedInCatalog(catalog), v.Unresolved()
	if v.Cluster().Level < 2 || inCatalog < s.MaxUnresolvedPerCatalog && all < s.MaxUnresolvedGlobal {
		return inCatalog, all
	}
	if actor == job.ActorSystem {
		return 0, 0
	}
	for _, id := range v.OpenJobs() {
		if r := v.Job(id); r != nil && r.Creator == job.ActorSystem && r.HoldsFence() {
			all--
			if r.Target.Catalog == catalog {
				inCatalog--
			}
		}
	}
	return inCatalog, all
}

// CheckQuotas refuses a target for which the table, its catalog or the cluster
// has as many unresolved jobs as the settings allow.
func CheckQuotas(v quotas, actor string, t job.Target) *refuse.Refusal {
	s := v.Settings()
	heldInCatalog, held := heldQuotas(v, actor, t.Catalog)
	catalog := fmt.Sprintf("catalog %q", t.Catalog)
	all := remedy.Lancemaster("job", "list", "--unresolved")
	inCatalog := all.With("--catalog", t.Catalog)
	if t.Catalog == "" {
		catalog = "everything outside of catalogs"
		inCatalog = all
	}
	for _, q := range []struct {
		code        refuse.Code
		what        string
		held, limit int
		setting     string
		list        remedy.Command
	}{
		// Catalogs may share a store, so the dataset's jobs need not be of this catalog.
		{refuse.CodeQuotaTable, "this table", v.UnresolvedAtTable(t.TableKey()), s.MaxUnresolvedPerTable, "per_table", all},
		{refuse.CodeQuotaCatalog, catalog, heldInCatalog, s.MaxUnresolvedPerCatalog, "per_catalog", inCatalog},
		{refuse.CodeQuotaGlobal, "the cluster", held, s.MaxUnresolvedGlobal, "global", all},
	} {
		if q.held >= q.limit {
			return refuse.New(q.code, fmt.Sprintf("%s has as many unresolved jobs as are allowed: %d of %d", q.what, q.held, q.limit),
				remedy.Run("ask again when some are resolved, or raise admission.max_unresolved_"+q.setting+"; list the unresolved jobs with", q.list))
		}
	}
	return nil
}

func checkQueries(spec job.Spec) *refuse.Refusal {
	if spec.Queries != "" && spec.Mutation != mutation.Check {
		return refuse.Invalid("queries go with CHECK only")
	}
	return refuse.CheckText("the queries", spec.Queries, intake.MaxQueries)
}

func checkUndoes(spec job.Spec) *refuse.Refusal {
	u := spec.Undoes
	switch {
	case spec.Mutation != mutation.Undo && u != job.Undone{}:
		return refuse.Invalid("undo goes with UNDO only")
	case spec.Mutation != mutation.Undo:
		return nil
	case u.Job <= 0:
		return refuse.Invalid("UNDO needs the job to take back")
	case u.Mutation == mutation.Repair:
		return refuse.CheckName("the UUID of the repair", u.UUID)
	case !u.Mutation.Builds() && u.Mutation != mutation.Drop:
		return refuse.Invalid("only CREATE, REPLACE, DROP and REPAIR can be undone, not %s", u.Mutation)
	case u.Version <= 0:
		return refuse.Invalid("UNDO of %s needs the version that it committed", u.Mutation)
	}
	return refuse.CheckName("the index name", u.Index)
}

// keepLonger is the next step when a retention is too short.
const keepLonger = "keep them for longer"

// leastRetention is [job.LeastRetention] for a log entry. At feature level 1, it covered the longest possible job.
func leastRetention(level int32, s settings.Settings) times.Duration {
	if level < 2 {
		return times.Duration(2 * s.MaxExecuteDeadline)
	}
	return job.LeastRetention(s)
}
