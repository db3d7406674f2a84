package usage

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// A series of upserts ends with a pause, in which nobody may have watched. Once it has enough of them, a gap will do. Without
	// one, a log's whole seconds would not tell to which series a commit belongs.
	seriesPause, seriesGap = time.Minute, 2 * time.Second
	seriesLength           = 32
	// partialMemory is for how long an upsert of some columns speaks against the later ones of whole rows.
	partialMemory = 7 * times.Day

	maxPartial = 4 // keys
	// MaxKey is the most columns of a key that is kept.
	MaxKey = 8
)

// Upserts are what the plans in a log have shown of the columns that upserts send. A table's history cannot show that.
type Upserts struct {
	Whole   indextype.WholeUpserts     `cbor:"1,keyasint,omitzero" json:"whole,omitzero" doc:"the latest series that has sent all columns"`
	Partial []indextype.PartialUpserts `cbor:"2,keyasint,omitzero" json:"partial,omitzero" doc:"those that have sent only some"`
}

// IsZero reports whether none were seen.
func (u Upserts) IsZero() bool { return u.Whole == indextype.WholeUpserts{} && len(u.Partial) == 0 }

// Proof returns the upserts that vouch for others which look the same. There are none while some send fewer columns.
func (u Upserts) Proof() indextype.WholeUpserts {
	if len(u.Partial) > 0 {
		return indextype.WholeUpserts{}
	}
	return u.Whole
}

// HasProof reports whether Proof returns any.
func (u Upserts) HasProof() bool { return u.Proof().Count > 0 }

func (u Upserts) plus(more Upserts) Upserts {
	sum := Upserts{Whole: latestSeries(u.Whole, more.Whole)}
	for _, some := range slices.Concat(u.Partial, more.Partial) {
		i := slices.IndexFunc(sum.Partial, func(other indextype.PartialUpserts) bool { return slices.Equal(other.Key, some.Key) })
		switch {
		case between(some.Last, sum.Whole.Last) > partialMemory:
		case i < 0:
			sum.Partial = append(sum.Partial, some)
		default:
			sum.Partial[i].Last = max(sum.Partial[i].Last, some.Last)
		}
	}
	sum.Partial = newest(sum.Partial, maxPartial, func(some indextype.PartialUpserts) times.Millis { return times.Millis(some.Last) })
	return sum
}

func latestSeries(earlier, later indextype.WholeUpserts) indextype.WholeUpserts {
	if later.Last < earlier.Last {
		earlier, later = later, earlier
	}
	pause := between(earlier.Last, later.First)
	if earlier.Count > 0 && (pause < seriesGap || pause < seriesPause && earlier.Count < seriesLength) {
		later.First = min(later.First, earlier.First)
		later.Count = min(later.Count+earlier.Count, maxCount)
	}
	return later
}

func between(from, until int64) time.Duration {
	return time.UnixMilli(until).Sub(time.UnixMilli(from))
}

func (u Upserts) invalid() bool {
	badKey := func(some indextype.PartialUpserts) bool { return len(some.Key) == 0 || len(some.Key) > MaxKey }
	badSeries := u.Whole.Count < 0 || u.Whole.Count > maxCount || u.Whole.Last < u.Whole.First
	return badSeries || len(u.Partial) > maxPartial || slices.ContainsFunc(u.Partial, badKey)
}
