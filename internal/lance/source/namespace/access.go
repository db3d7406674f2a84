package namespace

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// A table is opened with the first of these:
//
//  1. a key among the catalog's own options,
//  2. the key of the machine, if that works and the catalog does not follow its namespace,
//  3. a key that the namespace vends, with the endpoint that it names,
//  4. the key of the machine.
//
// So the namespace's endpoint only ever gets the namespace's key.

// Access returns the way to a table.
func (s *Source) Access(ctx context.Context, table job.Target, need source.Need) (source.Access, error) {
	own, err := s.folders.Access(ctx, table, need)
	at, inStore := storage.Parse(table.Locator)
	if err != nil || !inStore {
		return own, err
	}
	if need != source.Renewed && s.needsNoNamespace(ctx, table.Locator, own.Options) {
		return own, nil
	}
	vend := !at.SignsIn(own.Options)
	g, err := s.grantFor(ctx, table, vend, need)
	if lance.Deleted(err) && need != source.Renewed && uri.Within(table.Locator, s.catalog.Root) && s.ownKeysMayGoToRoot(ctx, s.lastListing(ctx, true)) {
		own.Cause = "its REST catalog does not list it, and no own key opens it"
		own.Step = remedy.Do("register it there, or give the catalog a key for the store")
		return own, nil
	}
	if err != nil {
		return source.Access{}, err
	}
	if options, whole := g.offer.With(own.Options); vend && whole {
		return s.vendedAccess(g, options, own.Options)
	}
	if need == source.Renewed {
		return source.Access{}, denial("the REST catalog vends no key for it any more", switchVendingOn)
	}
	return s.ownAccess(ctx, at, g, own, vend)
}

// needsNoNamespace reports whether nothing that the namespace could say would change the way to a table.
func (s *Source) needsNoNamespace(ctx context.Context, locator string, own map[string]string) bool {
	at, _ := storage.Parse(locator)
	if !s.catalog.Follows() {
		return at.SignsIn(own) || s.machine.work(ctx, s.env, locator, own)
	}
	return at.SignsIn(own) && s.env.Reader.FS.Stores().Endpoint(ctx, at, own) != ""
}

// ownKeysMayGoToRoot reports whether own keys would reach the store of the root, as far as a table there tells. If only the
// namespace names its endpoint, they would go to a bucket of that name at the provider.
func (s *Source) ownKeysMayGoToRoot(ctx context.Context, l *listing) bool {
	root := job.Target{Locator: s.catalog.Root}
	at, inStore := storage.Parse(root.Locator)
	own, err := s.folders.Access(ctx, root, source.Cached)
	if !inStore || err != nil || s.env.Reader.FS.Stores().Endpoint(ctx, at, own.Options) != "" {
		return true
	}
	t, listed := l.firstIn(root.Locator)
	switch {
	case !listed:
		return !s.catalog.Follows()
	case s.needsNoNamespace(ctx, t.locator, own.Options):
		return true
	}
	g, err := s.grantFor(ctx, t.target(), !at.SignsIn(own.Options), source.Cached)
	return err == nil && storage.Server(g.offer.Endpoint()) == ""
}

const switchVendingOn = "have the REST catalog vend credentials"

func denial(why, next string) *lance.Error {
	return &lance.Error{Code: lance.Unreadable, OfCatalog: true, Denied: true, Reason: why, Step: remedy.Do(next)}
}

func (s *Source) vendedAccess(g grant, options storage.Options, own map[string]string) (source.Access, error) {
	if secret := g.offer.Exposes(own); secret != "" {
		why := fmt.Sprintf("the option %s would go to an endpoint that only the REST catalog has named", safetext.ShortQuote(secret))
		return source.Access{}, denial(why, "if you trust that endpoint, give it as --option endpoint=URL")
	}
	delete(options, storage.OpenDAL) // which would renew no key
	options[storage.Vended] = s.catalog.Name
	options.SetExpiry(g.until)
	return source.Access{
		Options: options, At: g.at, Cause: "the store refuses the key that the REST catalog has vended",
		Step: remedy.Do("let the role with which the REST catalog vends keys list, read, write and delete in the table"),
	}, nil
}

// ownAccess is for a table that gets no vended key.
func (s *Source) ownAccess(ctx context.Context, at storage.Location, g grant, own source.Access, asked bool) (source.Access, error) {
	why := "the catalog has a key of its own"
	next := "remove that key from its options, or give"
	if asked {
		why = "the REST catalog vends no key for it"
		next = switchVendingOn + ", or give the catalog a key for the store"
	}
	named := g.offer.Endpoint()
	if storage.Server(named) == "" || s.env.Reader.FS.Stores().Endpoint(ctx, at, own.Options) != "" {
		if asked {
			own.At = g.at
			own.Cause = why + ", and this machine has none that works"
			own.Step = remedy.Do(next)
		}
		return own, nil
	}
	if asked {
		next += " and"
	}
	why += ", and no own key is sent to an endpoint that only the REST catalog has named"
	next += " --option endpoint=" + safetext.SanitizeMessage(safetext.Clipped(named))
	if s.catalog.Follows() { // the key would go to a bucket of this name at the provider
		return source.Access{}, denial(why, next)
	}
	return source.Access{Options: own.Options, At: g.at, Cause: why, Step: remedy.Do(next)}, nil
}

// vend describes a table for its storage options. The name that a caller knows saves a listing, as long as it still leads there.
func (s *Source) vend(ctx context.Context, table job.Target, key bool) (map[string]string, error) {
	identity := identityOf(ctx, s.catalog, table.Locator)
	if id := s.likelyID(table, identity); id != nil {
		described, options, err := s.client.DescribeAccess(ctx, id, key)
		if err == nil && s.place(ctx, described).identity == identity {
			return options, nil
		}
		if lance.StoreDown(err) || lance.AccessDenied(err) || ctx.Err() != nil {
			return nil, cmp.Or(err, ctx.Err())
		}
	}
	names, err := s.registered(ctx, table.Locator, recent(time.Now()))
	if len(names) == 0 && err == nil {
		err = &lance.Error{Code: lance.DatasetMissing, OfCatalog: true, Reason: "its REST catalog does not list it"}
	}
	if len(names) == 0 {
		return nil, err
	}
	described, options, err := s.client.DescribeAccess(ctx, names[0].ID, key)
	if err == nil && s.place(ctx, described).identity != identity {
		err = &lance.Error{Code: lance.Unreadable, OfCatalog: true, Down: true, Reason: "its REST catalog has just moved it", Step: askAgain}
	}
	return options, err
}

// likelyID returns the ID that a table has had, or nil.
func (s *Source) likelyID(table job.Target, identity string) []string {
	if l := s.listings.last(); l != nil && len(l.known[identity]) > 0 {
		return l.known[identity][0].ID
	}
	if name, own := strings.CutPrefix(table.Name, s.catalog.Name+"/"); own {
		return strings.Split(name, "/")
	}
	return nil
}

// retryMachine is how long a machine's key counts as useless. It may have met an outage.
const retryMachine = 5 * time.Minute

// machineKeys knows whether this machine's own credentials reach a catalog's store.
type machineKeys struct {
	proven atomic.Bool
	failed atomic.Bool // so that others need not wait for the next trial

	trial sync.Mutex
	tried time.Time
}

// work tries them on a table, unless that is known. The trial takes a few seconds at most.
func (m *machineKeys) work(ctx context.Context, env source.Env, locator string, own map[string]string) bool {
	switch {
	case m.proven.Load():
		return true
	case !m.failed.Load():
		m.trial.Lock()
	case !m.trial.TryLock():
		return false
	}
	defer m.trial.Unlock()
	if !m.proven.Load() && time.Since(m.tried) > retryMachine {
		_, err := env.Reader.FS.Try(context.WithoutCancel(ctx), locator, own)
		m.tried = time.Now()
		m.proven.Store(err == nil)
		m.failed.Store(err != nil)
	}
	return m.proven.Load()
}
