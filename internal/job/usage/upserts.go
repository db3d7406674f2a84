package usage

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// A series of upserts ends with a pause, in which nobody may have watched, or once it has enough of them.
	seriesPause  = time.Minute
	seriesLength = 32
	// partialMemory is for how long an upsert of some columns speaks against the later ones.
	partialMemory = 7 * times.Day
)

// Upserts are what the plans in a log have shown of the columns that upserts send. A table's history cannot show that.
type Upserts struct {
	Whole     indextype.WholeUpserts `cbor:"1,keyasint,omitzero" json:"whole,omitzero" doc:"the latest series that has sent all columns"`
	PartialAt times.Millis           `cbor:"2,keyasint,omitzero" json:"last_partial_at,omitzero" doc:"when one last sent only some"`
}

func (u Upserts) plus(more Upserts) Upserts {
	earlier := u.Whole
	later := more.Whole
	if later.Last < earlier.Last {
		earlier, later = later, earlier
	}
	pause := time.Duration(later.First-earlier.Last) * time.Millisecond
	switch {
	case earlier.Count == 0, pause > seriesPause:
	case pause < 0, earlier.Count < seriesLength:
		later.First = min(later.First, earlier.First)
		later.Count = min(later.Count+earlier.Count, maxCount)
	}
	return Upserts{Whole: later, PartialAt: max(u.PartialAt, more.PartialAt)}
}

// Proof returns the upserts that vouch for others which look the same. There are none if some have recently sent fewer columns.
func (u Upserts) Proof() indextype.WholeUpserts {
	if u.PartialAt != 0 && times.Millis(u.Whole.Last).Time().Sub(u.PartialAt.Time()) < partialMemory {
		return indextype.WholeUpserts{}
	}
	return u.Whole
}

// HasProof reports whether Proof returns any.
func (u Upserts) HasProof() bool { return u.Proof().Count > 0 }

func (u Upserts) invalid() bool {
	return u.Whole.Count < 0 || u.Whole.Count > maxCount || u.Whole.First < 0 || u.Whole.Last < u.Whole.First || u.PartialAt < 0
}
