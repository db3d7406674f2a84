package dispatch

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

// bucket holds dispatch.max_per_round tokens. An applied MarkRunning for a backend that is no worker takes one, which
// comes back a dispatch.interval later. So no interval, wherever it begins, sees more of them than the setting allows.
type bucket struct{ spent []time.Time }

// left returns the tokens that are there, and when the next one comes back.
func (b *bucket) left(now time.Time, settings settings.Settings) (int, time.Time) {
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
	job     job.ID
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
	if !spent {
		return
	}
	r.justReserved = append(r.justReserved, res)
	if res.token {
		r.tokens.spend(time.Now())
	}
}

// capacity is what one round may hand out.
type capacity struct {
	settings  settings.Settings
	tokens    int
	nextToken time.Time
	nextOther time.Time   // when a reservation ends by itself
	backends  []candidate // by id
	queues    map[needs]*queue
	// unauthorized is asked only of backends that are about to get a job, since it is slow.
	unauthorized func(*job.Backend) string
}

// candidate is one registered backend as this round sees it.
type candidate struct {
	backend *job.Backend
	worker  *backendapi.WorkerInfo
	epoch   int64
	limits  Limits
	load    Load // slots held and reserved
	unfit   string
	doubt   bool // to be asked after those that nothing speaks against
}

// capacity counts what is free: settings, held slots and reservations. r.mu is
// held.
func (r *run) capacity(s *state, now time.Time) *capacity {
	c := &capacity{settings: s.settings, backends: r.candidates[:0], queues: map[needs]*queue{}, unauthorized: r.d.cfg.Unauthorized}
	for _, b := range s.backends {
		status, known := r.d.cfg.Liveness.Status(b.ID)
		c.backends = append(c.backends, candidate{
			backend: b, worker: status.Worker, epoch: status.ProcessEpoch, limits: LimitsOf(b, status.Worker, s.settings),
			unfit: unfit(b, status, known && status.Term == r.term), doubt: inDoubt(status, r.unreached[b.ID]),
		})
	}
	r.candidates = c.backends
	for _, rec := range s.inSlots {
		c.count(rec.Dispatch.BackendID, rec.Short(), 1)
	}
	countUnseen := func(res *reservation) {
		if !s.hasSlot(res.job) {
			c.count(res.backend, res.short, 1)
		}
	}
	for _, res := range r.justReserved {
		countUnseen(res)
	}
	c.tokens, c.nextToken = r.tokens.left(now, s.settings)
	for id, res := range r.reservations {
		if !res.until.IsZero() && !now.Before(res.until) {
			delete(r.reservations, id)
			continue
		}
		c.nextOther = earliest(c.nextOther, res.until)
		countUnseen(res)
		if res.token {
			c.tokens--
		}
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

// count adds to a backend's load, and returns the backend; nil if it is not registered.
func (c *capacity) count(id job.BackendID, short bool, n int) *candidate {
	i := sort.Search(len(c.backends), func(i int) bool { return c.backends[i].backend.ID >= id })
	if i == len(c.backends) || c.backends[i].backend.ID != id {
		return nil
	}
	c.backends[i].load.Add(short, n)
	return &c.backends[i]
}

// able reports whether a backend could do a job, given a free slot.
func (c *capacity) able(b *candidate, n *needs) bool {
	return b.unfit == "" && n.unmet(b.worker, c.settings.NullableColumnsAllowed, len(c.backends) == 1) == ""
}

// free reports whether a backend may get one more job now.
func (c *capacity) free(b *candidate, short bool) bool {
	if !b.backend.Worker && c.tokens <= 0 || !b.limits.Free(b.load, short) {
		return false
	}
	b.unfit = cmp.Or(b.unfit, c.unauthorized(b.backend))
	return b.unfit == ""
}

// take chooses a backend and counts the job on it, or says why there is none. The job keeps the slot that it has
// reserved, if any. last has just failed at the job.
func (c *capacity) take(n needs, last job.BackendID, reserved *reservation) (*candidate, wait) {
	b := c.reclaim(&n, reserved)
	if b == nil {
		q := c.queue(n)
		if b = q.best(c, last); b == nil {
			if q.why == (wait{}) {
				q.why = c.nobody(&n)
			}
			return nil, q.why
		}
	}
	b.load.Add(n.short, 1)
	if !b.backend.Worker {
		c.tokens--
	}
	return b, wait{}
}

// reclaim takes back what was counted for a reservation, and returns its backend if that is still a good choice.
func (c *capacity) reclaim(n *needs, res *reservation) *candidate {
	if res == nil {
		return nil
	}
	if res.token {
		c.tokens++
	}
	if b := c.count(res.backend, res.short, -1); b != nil && !b.doubt && c.able(b, n) && c.free(b, n.short) {
		return b
	}
	clear(c.queues) // they rely on loads that only grow
	return nil
}

// explained bounds how many backends one reason tells about.
const explained = 8

// nobody says, backend by backend, why there is no eligible one.
func (c *capacity) nobody(n *needs) wait {
	if len(c.backends) == 0 {
		return wait{WaitBackend, "no worker is registered; start one with: lancemaster worker"}
	}
	if c.tokens <= 0 && slices.ContainsFunc(c.backends, func(b candidate) bool { return !b.backend.Worker && c.able(&b, n) }) {
		return wait{WaitRate, "dispatch.max_per_round jobs were sent within the last dispatch.interval"}
	}
	var why []string
	for i, b := range c.backends {
		if i == explained {
			why = append(why, fmt.Sprintf("and %d more", len(c.backends)-explained))
			break
		}
		held, limit := b.limits.Pool(b.load, n.short)
		why = append(why, fmt.Sprintf("%s %d %s", b.backend.Noun(), b.backend.ID, cmp.Or(
			c.unauthorized(b.backend), b.unfit, n.unmet(b.worker, c.settings.NullableColumnsAllowed, len(c.backends) == 1),
			fmt.Sprintf("has %d of %d slots held or reserved", held, limit),
		)))
	}
	return wait{WaitBackend, "no worker can take it: " + strings.Join(why, "; ")}
}
