package visit

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// SavedFormat changes with the meaning of what is saved. It is the first byte of that. All tables of another format are read again.
const SavedFormat = 1

// saved is what outlasts a table's stay in memory: the identity of its manifest, and what reports say of it. It has no time of a
// reading, so that an unchanged table always has the same bytes.
type saved struct {
	Version int64              `cbor:"1,keyasint,omitzero"`
	Scheme  lance.NamingScheme `cbor:"2,keyasint,omitzero"`
	Stored  time.Time          `cbor:"3,keyasint,omitzero"`
	Probed  time.Time          `cbor:"4,keyasint,omitzero"` // only if it differs from Stored

	Written      time.Time `cbor:"5,keyasint,omitzero"`
	FirstWritten time.Time `cbor:"6,keyasint,omitzero"`
	OnlyVersion  bool      `cbor:"7,keyasint,omitzero"`
	Searched     int64     `cbor:"8,keyasint,omitzero"`
	NoChecks     bool      `cbor:"9,keyasint,omitzero"`
	NoVerify     bool      `cbor:"10,keyasint,omitzero"`

	Outlook  report.Outlook       `cbor:"11,keyasint"`
	Unused   int64                `cbor:"12,keyasint,omitzero"`
	Loss     inspect.Loss         `cbor:"13,keyasint,omitzero"` // only if files are missing
	Mismatch Mismatch             `cbor:"14,keyasint,omitzero"`
	Others   map[string]time.Time `cbor:"15,keyasint,omitzero"`

	Failed   reason.Reason `cbor:"16,keyasint,omitzero"`
	Unpolled bool          `cbor:"17,keyasint,omitzero"` // no poll has succeeded
	Troubles []reason.Code `cbor:"18,keyasint,omitzero"` // see report.Table.Remembered

	Kept int64       `cbor:"19,keyasint,omitzero"`
	Pins pins.Expiry `cbor:"20,keyasint,omitzero"`
}

var encoding, decoding = func() (cbor.EncMode, cbor.DecMode) {
	// The options are constants, so there is no error.
	e, _ := cbor.EncOptions{Sort: cbor.SortCoreDeterministic, Time: cbor.TimeRFC3339NanoUTC}.EncMode()
	d, _ := cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid}.DecMode()
	return e, d
}()

// Save returns the bytes from which Restore makes the table again.
func (t *Table) Save() ([]byte, error) {
	c := &t.Cache
	s := saved{
		Version: c.Version, Scheme: c.scheme, Stored: c.stored, Written: c.Written, FirstWritten: c.FirstWritten, OnlyVersion: c.OnlyVersion,
		Searched: c.searched, NoChecks: c.NoChecks, NoVerify: c.NoVerify, Outlook: t.Outlook, Unused: t.Unused, Mismatch: c.Mismatch,
		Others: c.Others, Failed: t.Failed, Unpolled: t.Polled.IsZero(), Troubles: t.Remembered, Kept: t.Kept, Pins: c.Pins,
	}
	if !c.probed.Equal(c.stored) {
		s.Probed = c.probed
	}
	if c.Loss.String() != "" {
		s.Loss = c.Loss
	}
	s.Outlook.Tasks = slices.Clone(s.Outlook.Tasks)
	for i := range s.Outlook.Tasks {
		if task := &s.Outlook.Tasks[i]; !task.At.Time().After(c.ReadAt) { // the planner has given it the time of the reading
			task.At = 0
		}
	}
	data, err := encoding.Marshal(s)
	return append([]byte{SavedFormat}, data...), err
}

// Restore takes in what Save has returned, of a table that was read at one time, and found unchanged at another.
func (t *Table) Restore(data []byte, read, polled time.Time) error {
	data, isCurrent := bytes.CutPrefix(data, []byte{SavedFormat})
	if !isCurrent {
		return errors.New("the table was saved in another format")
	}
	var s saved
	if err := decoding.Unmarshal(data, &s); err != nil {
		return err
	}
	for i := range s.Outlook.Tasks {
		s.Outlook.Tasks[i].At = cmp.Or(s.Outlook.Tasks[i].At, times.MillisOf(read))
	}
	t.Outlook = s.Outlook
	t.Unused = s.Unused
	t.Kept = s.Kept
	t.Failed = s.Failed
	t.Remembered = s.Troubles
	if s.Failed.Code != "" {
		t.FailedAt = times.MillisOf(polled)
		polled = read
	}
	t.Cache = Cache{
		Version: s.Version, scheme: s.Scheme, stored: s.Stored, probed: s.Probed, searched: s.Searched, Mismatch: s.Mismatch, Others: s.Others, restored: true,
		Evidence: planner.Evidence{
			Loss: s.Loss, Written: s.Written, FirstWritten: s.FirstWritten, OnlyVersion: s.OnlyVersion, NoChecks: s.NoChecks, NoVerify: s.NoVerify,
			Pins: s.Pins,
		},
	}
	if !s.Unpolled {
		t.Polled = polled
		t.Cache.ReadAt = polled
		t.Cache.ChangedAt = polled
	}
	return nil
}
