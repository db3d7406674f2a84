package visit

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/lance/pins"
)

// A new pin changes no version, so no probe shows it. On a disk each poll reads the tags. In an object store that costs a listing,
// so there they are read for a run or a person, beside an audit, after a PIN, and at each poll once the time of a known pin has passed.

// pinsMatter reports whether a poll reads the pins.
func (v *Visit) pinsMatter() bool { return v.local() || v.Pins.MayHaveLapsed(v.Began) }

// pinsDue reports whether a reading of the table includes them.
func (v *Visit) pinsDue() bool {
	return v.pinsMatter() || v.loop == nil || v.env.OnDemand || !v.CatchUp.IsZero()
}

// readPins reports whether they call for another plan. What cannot be read stays as it was, and holds up no other work.
func (v *Visit) readPins() (changed bool) {
	found, err := paid(v, func(ctx context.Context) (pins.Expiry, error) {
		return v.env.Tables.PinExpiry(ctx, v.Target, v.env.Now())
	})
	if err != nil {
		return false
	}
	changed = found.Lapsed != v.Pins.Lapsed || found.LastLapse != v.Pins.LastLapse
	v.Pins = found
	return changed
}
