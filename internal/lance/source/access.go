package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Need says how recent an Access must be.
type Need int

// The needs.
const (
	Cached  Need = iota // any that has not expired
	Fresh               // what the catalog says now
	Renewed             // a newly vended key, for a job that began with one
)

// Access is the way to a table's files. It has secrets.
type Access struct {
	Options storage.Options // for Lance
	// At is when a service was asked for it. It is zero if none was, so that to ask again is pointless.
	At time.Time
	// Cause and Step explain a failure to read with it. They may be empty.
	Cause string
	Step  remedy.Step
}

// Format keeps every verb from reaching the options.
func (Access) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, "access") }

// Vended reports whether it has a key that a service has issued.
func (a Access) Vended() bool { return a.Options[storage.Vended] != "" }

// Refused reports whether an error may be due to the access, and not to the table or an outage.
func (a Access) Refused(err error) bool {
	if a.Vended() {
		return lance.AccessDenied(err)
	}
	return lance.CodeOf(err) == lance.Unreadable && !lance.StoreDown(err) && !lance.TimedOut(err)
}

// Explain adds the cause and the next step to an error that may be due to the access.
func (a Access) Explain(err error) error {
	failure, ok := errors.AsType[*lance.Error](err)
	if !ok || a.Cause == "" || !a.Refused(err) {
		return err
	}
	cause := *failure
	cause.Dataset = ""
	return &lance.Error{Code: failure.Code, Dataset: failure.Dataset, Reason: a.Cause, Err: &cause, Step: a.Step, Denied: true, OfCatalog: true}
}

// Resolver resolves a reference to a secret, file:PATH or env:NAME. Its errors name the reference and never the secret.
type Resolver interface {
	Resolve(ctx context.Context, reference string) (string, error)
}

// secretTime bounds the resolving of one reference.
const secretTime = 5 * time.Second

// GiveSecret is the next step for a reference that cannot be resolved.
var GiveSecret = remedy.Do("give each master the file or the variable that the reference names")

// Value returns that of an option.
func Value(ctx context.Context, secrets Resolver, o catalog.Option) (string, error) {
	if o.Ref == "" {
		return o.Value, nil
	}
	ctx, cancel := context.WithTimeout(ctx, secretTime)
	defer cancel()
	return secrets.Resolve(ctx, o.Ref)
}

// StorageOptions returns a catalog's own, with every reference resolved.
func StorageOptions(ctx context.Context, secrets Resolver, c *catalog.Catalog) (map[string]string, error) {
	options := make(map[string]string, len(c.Options))
	for _, o := range c.StorageOptions() {
		value, err := Value(ctx, secrets, o)
		if err != nil {
			return nil, fmt.Errorf("the storage option %s of catalog %q cannot be resolved: %w", o.Key, c.Name, err)
		}
		options[o.Key] = value
	}
	return options, nil
}

// retryAge is the age from which an access that the store refuses is asked for again.
const retryAge = time.Second

// Read reads something of a table. A key can expire during that, or be revoked, so after a refusal it tries a new one.
func Read[T any](ctx context.Context, s Source, table job.Target, read func(Access) (T, error)) (result T, _ error) {
	access, err := s.Access(ctx, table, Cached)
	if err != nil {
		return result, err
	}
	result, err = read(access)
	if access.Refused(err) && !access.At.IsZero() && time.Since(access.At) >= retryAge {
		if access, err = s.Access(ctx, table, Fresh); err != nil {
			return result, err
		}
		result, err = read(access)
	}
	return result, access.Explain(err)
}
