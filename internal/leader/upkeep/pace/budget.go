package pace

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

const (
	// The setting is meant for budgetTables. With more, the budget grows, or their lag could not be kept. From mostTables on it
	// grows no more, since then it costs real money, and a person should decide.
	budgetTables, mostTables = 10_000, 100_000
	// burst is how many requests need not wait after a quiet time.
	burst = 32
	// pollShare of the budget is for the polls of quiet tables, and listShare for listings. The rest is for reading what has changed.
	pollShare, listShare = 0.8, 0.1
	// PollRequests is what a poll of an unchanged table takes.
	PollRequests = 2
)

// Rate is how many requests a second are allowed for some tables.
func Rate(s settings.Settings, tables int) float64 {
	return float64(s.UpkeepRequests) * max(float64(min(tables, mostTables))/budgetTables, 1)
}

// Round is the least time in which some tables in object stores can each be polled once.
func Round(tables int, rate float64) time.Duration {
	return time.Duration(float64(PollRequests*tables) / (pollShare * rate) * float64(time.Second))
}

// Budget limits and counts the requests to object stores.
type Budget struct {
	limiter *rate.Limiter
	all     prometheus.Counter
	byKind  *prometheus.CounterVec
}

// NewBudget returns one that counts all requests, and those to object stores by their kind.
func NewBudget(all prometheus.Counter, byKind *prometheus.CounterVec) *Budget {
	return &Budget{rate.NewLimiter(1, burst), all, byKind}
}

// Set changes the rate.
func (b *Budget) Set(s settings.Settings, tables int) {
	if limit := rate.Limit(Rate(s, tables)); limit != b.limiter.Limit() {
		b.limiter.SetLimit(limit)
	}
}

// Listings is the least time between two listings that take so many requests.
func (b *Budget) Listings(requests int64) time.Duration {
	return time.Duration(float64(requests) / (listShare * float64(b.limiter.Limit())) * float64(time.Second))
}

// Metered returns a context whose requests to object stores are counted, also in the given number.
func (b *Budget) Metered(ctx context.Context, requests *atomic.Int64) context.Context {
	return objectstore.WithMeter(ctx, func(kind objectstore.Request) {
		requests.Add(1)
		b.all.Inc()
		b.byKind.WithLabelValues(string(kind)).Inc()
	})
}

// Wait waits until the budget allows a request. Local disks have none.
func (b *Budget) Wait(ctx context.Context, locator string) error {
	if Local(locator) {
		b.all.Inc()
		return nil
	}
	return b.limiter.Wait(ctx)
}

// Charge takes requests from the budget that were made without waiting. Later ones make up for them.
func (b *Budget) Charge(requests int64) {
	for range requests {
		b.limiter.Reserve()
	}
}

// Daily is how often something happens in a day.
func Daily(every time.Duration) float64 { return float64(times.Day) / float64(max(every, time.Second)) }
