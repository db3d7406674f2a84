package objectstore

import (
	"context"
	"time"
)

// Request is a kind of request to an object store. Their prices differ more than tenfold.
type Request string

// The requests that reading takes.
const (
	Head Request = "head"
	Get  Request = "get"
	List Request = "list"
)

// Price is what one request costs in US dollars, on Amazon S3 Standard in us-east-1.
func (r Request) Price() float64 {
	if r == List {
		return 0.005 / 1000
	}
	return 0.0004 / 1000
}

type meterKey struct{}

// WithMeter returns a context whose requests to object stores are each told to a function, perhaps by many at once.
func WithMeter(ctx context.Context, count func(Request)) context.Context {
	return context.WithValue(ctx, meterKey{}, count)
}

// Count tells the meter of a context, if it has one, of a request.
func Count(ctx context.Context, r Request) {
	if count, ok := ctx.Value(meterKey{}).(func(Request)); ok {
		count(r)
	}
}

// Metered returns a bucket that counts its requests; see [WithMeter].
func Metered(b Bucket) Bucket { return metered{b} }

type metered struct{ Bucket }

func (m metered) List(ctx context.Context, q Query) (Listing, error) {
	Count(ctx, List)
	return m.Bucket.List(ctx, q)
}

func (m metered) Get(ctx context.Context, key string, from, to int64, tag string) ([]byte, string, error) {
	Count(ctx, Get)
	return m.Bucket.Get(ctx, key, from, to, tag)
}

func (m metered) Written(ctx context.Context, key string) (time.Time, error) {
	Count(ctx, Head)
	return m.Bucket.Written(ctx, key)
}
