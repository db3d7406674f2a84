package namespace

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

const (
	// endlessLife is how long an answer without an expiry is used.
	endlessLife = time.Hour
	// A key is not used in the last part of its life, since clocks differ and requests take time.
	marginParts   = 10
	longestMargin = 30 * time.Second
	// vendTime bounds a vending, with the listing that it may need.
	vendTime = listingTime
)

// grant is what a namespace has said of the way to one table.
type grant struct {
	offer     storage.Offer
	at, until time.Time
}

// keys has the grants that have not expired, in memory only.
type keys struct {
	asking singleflight.Group

	mu      sync.Mutex
	of      map[string]grant // by locator
	sweptAt time.Time
}

func (k *keys) get(locator string) (grant, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	g := k.of[locator]
	return g, time.Now().Before(g.until)
}

func (k *keys) put(locator string, g grant) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.of == nil {
		k.of = map[string]grant{}
	}
	if now := time.Now(); now.Sub(k.sweptAt) > time.Minute {
		k.sweptAt = now
		maps.DeleteFunc(k.of, func(_ string, old grant) bool { return !now.Before(old.until) })
	}
	k.of[locator] = g
}

// grantFor asks the namespace, unless it has answered before. All who ask for one table at once share the request.
func (s *Source) grantFor(ctx context.Context, table job.Target, key bool, need source.Need) (grant, error) {
	if g, valid := s.keys.get(table.Locator); valid && need == source.Cached {
		return g, nil
	}
	answer := s.keys.asking.DoChan(table.Locator, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), vendTime)
		defer cancel()
		options, err := s.vend(ctx, table, key)
		if err != nil {
			return grant{}, err
		}
		at, _ := storage.Parse(table.Locator)
		g, err := granted(at.Offered(options), options, time.Now())
		if err == nil {
			s.keys.put(table.Locator, g)
		}
		return g, err
	})
	select {
	case a := <-answer:
		g, _ := a.Val.(grant)
		return g, a.Err
	case <-ctx.Done():
		return grant{}, s.unfinished(ctx, "has not answered yet")
	}
}

func granted(offer storage.Offer, options storage.Options, now time.Time) (grant, error) {
	expires, told := options.Expires()
	if !told {
		return grant{offer, now, now.Add(endlessLife)}, nil
	}
	life := expires.Sub(now)
	if life <= 0 {
		why := "the REST catalog vends a key that has expired at " + expires.UTC().Format(time.RFC3339)
		return grant{}, &lance.Error{Code: lance.Unreadable, OfCatalog: true, Down: true, Reason: why, Step: remedy.Do("check the clocks of the catalog and of the masters")}
	}
	return grant{offer, now, expires.Add(-min(life/marginParts, longestMargin))}, nil
}
