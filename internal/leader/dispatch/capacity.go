package dispatch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

// bucket holds dispatch.max_per_round tokens. An applied MarkRunning for a backend that is no worker takes one, which
// comes back a dispatch.interval later. So no interval, wherever it begins, sees more of them than the setting allows.
type bucket struct{ spent []time.Time }

// left returns the tokens that are there, and when the next one comes back.
func (b *bucket) left(now time.Time, settings job.Settings) (int, time.Time) {
	back := 0
	for back < len(b.spent) && now.Sub(b.spent[back]) >= settings.DispatchInterval {
		back++
	}
	b.spent = append(b.spent[:0], b.spent[back:]...)
	var next time.Time
	if len(b.spent) > 0 {
		next = b.spent[0].Add(settings.DispatchInterval)
	}
	return settings.MaxPerRound - len(b.spent), next
}

func (b *bucket) spend(now time.Time) { b.spent = append(b.spent, now) }

// reservation is a slot and a token that a job counts on before the journal says
// so. It holds nothing durable: MarkRunning decides.
type reservation struct {
	backend job.BackendID
	short   bool
	token   bool
	// until ends a reservation that is made while the job's secrets are read. So a slow source of secrets holds up
	// nobody. Zero: held until released.
	until time.Time
}

// release gives a job's reservation back. spent says that its MarkRunning was
// applied, so that the slot is held now and the token gone.
func (r *run) release(id job.ID, spent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	res := r.reservations[id]
	if res == nil {
		return
	}
	delete(r.reservations, id)
	if spent && res.token {
		r.tokens.spend(time.Now())
	}
}

// capacity is what one round may hand out.
type capacity struct {
	tokens    int
	nextToken time.Time
	nextOther time.Time // when a reservation ends by itself
	backends  []candidate
}

// candidate is one registered backend as this round sees it.
type candidate struct {
	backend *job.Backend
	status  backends.Status
	limits  Limits
	load    Load // slots held and reserved
	unfit   string
	doubt   bool // to be asked after those that nothing speaks against
}

// TooSmall reports whether the job has already failed with as much memory as a worker has.
func TooSmall(w *job.WorkerInfo, rec *job.Record) bool {
	return w != nil && rec.Settling == "" && w.JobMemory > 0 && w.JobMemory <= rec.Memory
}

// Unable says why a backend cannot do a job; empty when it can. w is what a worker says of itself; others only say that
// they live. alone: there is no other backend.
func Unable(w *job.WorkerInfo, rec *job.Record, settings job.Settings, alone bool) string {
	local := job.LocatorScheme(rec.Target.Locator) == "file"
	if w == nil {
		return unablePlain(rec, settings, local && !alone)
	}
	switch spec := &rec.Spec; {
	case TooSmall(w, rec):
		return fmt.Sprintf("has too little memory: the job needs more than %d MB", rec.Memory>>20)
	case local && !w.LocalFiles:
		return unseen
	case spec.Mutation.Upkeep() && !slices.Contains(w.Mutations, spec.Mutation.String()):
		return "is too old to do " + spec.Mutation.String()
	case w.Protocol < job.WorkerProtocol && rec.Settling == "" && spec.NeedsProtocol():
		return "is too old to keep the parameters and formats of this table's indexes; upgrade it"
	case !spec.Mutation.Builds() || rec.Settling != "":
		return ""
	case spec.Engine != "" && !w.Runs(spec.Engine):
		return "does not build with " + spec.Engine
	case !slices.Contains(w.IndexTypes, spec.IndexType):
		return fmt.Sprintf("builds no %s", spec.IndexType)
	}
	return ""
}

const unseen = "does not see this master's files"

// unablePlain is Unable for a backend that is no lancemaster worker. hidden: the dataset is where it does not look.
func unablePlain(rec *job.Record, settings job.Settings, hidden bool) string {
	switch {
	case rec.OnlySettles(), len(rec.Spec.Inherited()) > 0:
		return "is no lancemaster worker, and the job needs one"
	case rec.Spec.Mutation.Builds() && rec.Spec.IndexType.Announced():
		return fmt.Sprintf("does not say that it builds %s", rec.Spec.IndexType)
	case hidden:
		return unseen
	case rec.Snapshot.Nullable() && !settings.NullableColumnsAllowed:
		return "takes no nullable columns, by the setting admission.nullable_columns"
	case rec.Spec.Engine != "":
		return "does not build with " + rec.Spec.Engine
	}
	return ""
}

// capacity counts what is free: settings, held slots and reservations. r.mu is
// held.
func (r *run) capacity(s *state, now time.Time) *capacity {
	c := &capacity{}
	c.tokens, c.nextToken = r.tokens.left(now, s.settings)
	for id, res := range r.reservations {
		if !res.until.IsZero() && !now.Before(res.until) {
			delete(r.reservations, id)
			continue
		}
		c.nextOther = earliest(c.nextOther, res.until)
		s.hold(res.backend, res.short)
		if res.token {
			c.tokens--
		}
	}
	for _, b := range s.backends {
		status, known := r.d.cfg.Liveness.Status(b.ID)
		c.backends = append(c.backends, candidate{
			backend: b, status: status, limits: LimitsOf(b, status.Worker, s.settings), load: s.slots[b.ID],
			unfit: cmp.Or(s.unauthorized[b.ID], unfit(b, status, known && status.Term == r.term)),
			doubt: inDoubt(status, r.unreached[b.ID]),
		})
	}
	return c
}

// unfit says why a backend takes no job whatever its load; empty when it does.
func unfit(b *job.Backend, status backends.Status, known bool) string {
	switch {
	case b.State != job.BackendActive:
		return b.State.String()
	case !known || !status.Alive && status.LastError == "":
		return "has not answered a heartbeat lately"
	case !status.Alive:
		return "does not answer heartbeats: " + status.LastError
	default:
		return ""
	}
}

// before reports whether a backend comes before another one of a higher id.
func (b *candidate) before(other *candidate, rec *job.Record) bool {
	last := rec.Dispatch.BackendID // has just failed at the job
	doubt, others := b.doubt || b.backend.ID == last, other.doubt || other.backend.ID == last
	if doubt != others {
		return !doubt
	}
	held, _ := b.limits.Pool(b.load, rec.Short())
	theirs, _ := other.limits.Pool(other.load, rec.Short())
	return held <= theirs
}

// take chooses an eligible backend and counts the job on it. Backends that are not in doubt come first, then the least
// loaded, then the lowest id. If there is none, it says why.
func (c *capacity) take(rec *job.Record, settings job.Settings) (*candidate, hold) {
	var best *candidate
	rated := false
	for i := range c.backends {
		b := &c.backends[i]
		switch {
		case !b.backend.Worker && c.tokens <= 0:
			rated = rated || unablePlain(rec, settings, false) == ""
		case b.unfit != "" || !b.limits.Free(b.load, rec.Short()) || Unable(b.status.Worker, rec, settings, len(c.backends) == 1) != "":
		case best == nil || !best.before(b, rec):
			best = b
		}
	}
	switch {
	case best != nil:
	case rated:
		return nil, hold{HoldRate, "dispatch.max_per_round jobs were sent within the last dispatch.interval"}
	default:
		return nil, hold{HoldBackend, c.nobody(rec, settings)}
	}
	best.load.Add(rec.Short(), 1)
	if !best.backend.Worker {
		c.tokens--
	}
	return best, hold{}
}

// give takes back what take counted for a reservation.
func (c *capacity) give(res *reservation) {
	if res.token {
		c.tokens++
	}
	for i := range c.backends {
		if c.backends[i].backend.ID == res.backend {
			c.backends[i].load.Add(res.short, -1)
		}
	}
}

// explained bounds how many backends one reason tells about.
const explained = 8

// nobody says, backend by backend, why there is no eligible one.
func (c *capacity) nobody(rec *job.Record, settings job.Settings) string {
	if len(c.backends) == 0 {
		return "no worker is registered; start one with: lancemaster worker"
	}
	var why []string
	for i, b := range c.backends {
		if i == explained {
			why = append(why, fmt.Sprintf("and %d more", len(c.backends)-explained))
			break
		}
		reason := b.unfit
		if reason == "" {
			reason = Unable(b.status.Worker, rec, settings, len(c.backends) == 1)
		}
		if reason == "" {
			held, limit := b.limits.Pool(b.load, rec.Short())
			reason = fmt.Sprintf("has %d of %d slots held or reserved", held, limit)
		}
		why = append(why, fmt.Sprintf("backend %d %s", b.backend.ID, reason))
	}
	return "no eligible backend: " + strings.Join(why, "; ")
}
