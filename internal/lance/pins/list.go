package pins

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// PinState says whether a pin keeps its version.
type PinState string

// The states of a pin.
const (
	Active  PinState = "active"  // its time has not passed
	Running PinState = "running" // a command keeps it, whatever its time
	Lapsed  PinState = "lapsed"  // it is yet to be removed, or a clone or a branch needs it
	Lost    PinState = "lost"    // its version is gone
)

// Pin is one, as it is shown.
type Pin struct {
	Name      string       `json:"name" doc:"that of its tag"`
	Version   int64        `json:"version"`
	Branch    string       `json:"branch,omitzero" doc:"if somebody has moved its tag there"`
	State     PinState     `json:"state" enum:"active,running,lapsed,lost" doc:"running: a command keeps it; lapsed: it is yet to be removed, or a clone or a branch needs it; lost: its version is gone"`
	CreatedAt times.Millis `json:"created_at,omitzero"`
	ExpiresAt times.Millis `json:"expires_at"`
	Holders   []string     `json:"holders,omitzero" doc:"up to 16 of its running commands"`
}

const mostHolders = 16

// TablePins are those of one table, by name.
type TablePins struct {
	Locator string `json:"locator"`
	Pins    []Pin  `json:"pins"`
}

// show returns a pin as it is at some time. A lease file with the id own does not count.
func (t *tag) show(leases []holdfile.PinLease, own string, now time.Time) Pin {
	p := Pin{Name: t.name, Version: t.version, Branch: t.branch, State: Active, CreatedAt: times.MillisOf(t.created), ExpiresAt: times.MillisOf(t.expires)}
	for _, l := range leases {
		if l.IsFor(t.name) && !l.Expired(now) && l.ID() != own && len(p.Holders) < mostHolders {
			p.Holders = append(p.Holders, l.Holder)
		}
	}
	if len(p.Holders) > 0 {
		p.State = Running
	} else if !now.Before(t.expires) {
		p.State = Lapsed
	}
	return p
}

func readLeases(ctx context.Context, in tablefs.Folder) ([]holdfile.PinLease, error) {
	files, err := holdfile.List(ctx, in)
	if err != nil {
		return nil, err
	}
	return holdfile.PinLeases(ctx, in, files)
}

func readPins(ctx context.Context, in tablefs.Folder) ([]*tag, error) {
	tags, err := readTags(ctx, in)
	return slices.DeleteFunc(tags, func(t *tag) bool { return !t.isPin() }), err
}

// List returns the pins of a table. It writes nothing, so it does not know the store's clock, and goes by the given time.
func List(ctx context.Context, in tablefs.Folder, now time.Time) ([]Pin, error) {
	if _, err := newestVersion(ctx, in); err != nil {
		return nil, err
	}
	tags, err := readPins(ctx, in)
	if err != nil {
		return nil, err
	}
	leases, err := readLeases(ctx, in)
	if err != nil {
		return nil, err
	}
	list := make([]Pin, len(tags))
	err = inspect.InTurns(ctx, in, len(tags), func(ctx context.Context, i int) error {
		list[i] = tags[i].show(leases, "", now)
		if tags[i].branch != "" {
			return nil
		}
		_, err := manifestSize(ctx, in, tags[i].version)
		if errors.Is(err, fs.ErrNotExist) {
			list[i].State = Lost
			return nil
		}
		return err
	})
	return list, err
}

// Expiry is what maintenance must know of a table's pins. It does not change with the renewals of a lease.
type Expiry struct {
	// First is the earliest of their times, or 0 without a pin. None lapses before it.
	First times.Millis `cbor:"1,keyasint,omitzero"`
	// Lapsed counts those that have lapsed, and LastLapse is when the last of them did.
	Lapsed    int          `cbor:"2,keyasint,omitzero"`
	LastLapse times.Millis `cbor:"3,keyasint,omitzero"`
}

// MayHaveLapsed reports whether a pin may have at some time.
func (e Expiry) MayHaveLapsed(now time.Time) bool { return e.First != 0 && !now.Before(e.First.Time()) }

// ReadExpiry takes one listing for a table without tags.
func ReadExpiry(ctx context.Context, in tablefs.Folder, now time.Time) (e Expiry, _ error) {
	tags, err := readPins(ctx, in)
	if err != nil || len(tags) == 0 {
		return e, err
	}
	e.First = times.MillisOf(slices.MinFunc(tags, func(a, b *tag) int { return a.expires.Compare(b.expires) }).expires)
	if !e.MayHaveLapsed(now) {
		return e, nil
	}
	leases, err := readLeases(ctx, in)
	if err != nil {
		return Expiry{}, err
	}
	for _, t := range tags {
		if t.show(leases, "", now).State != Lapsed {
			continue
		}
		e.Lapsed++
		e.LastLapse = max(e.LastLapse, times.MillisOf(t.expires))
		for _, l := range leases {
			if l.Pin == t.name {
				e.LastLapse = max(e.LastLapse, times.MillisOf(l.Modified.Add(hold.Term)))
			}
		}
	}
	return e, nil
}
