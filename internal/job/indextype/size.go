package indextype

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/value"
)

// LeastBound is what any share of a column allows, in bytes, since even an empty index has some. The engine's parameters.py has the same.
const LeastBound = 100_000

// SizeBound is the most that an index may take: bytes, or a share of its column. It also allows compression. Zero sets none.
type SizeBound struct {
	Bytes int64
	Share float64
}

// ParseSizeBound reads one, as 500MB, 2GiB or 25%. Nothing stands for none.
func ParseSizeBound(s string) (b SizeBound, err error) {
	switch text := value.Clean(s); {
	case s == "":
	case strings.HasSuffix(text, "%"):
		if b.Share, err = value.Share(text); err != nil || b.Share == 0 {
			return SizeBound{}, fmt.Errorf("%.40q is no share of the column: write one above 0 and at most 100%%, as 25%%", s)
		}
	default:
		b.Bytes, err = value.Size(s)
	}
	return b, err
}

// IsZero reports whether there is no bound.
func (b SizeBound) IsZero() bool { return b == SizeBound{} }

// String is the shortest exact spelling, which ParseSizeBound reads.
func (b SizeBound) String() string {
	if b.Share != 0 {
		return value.FormatShare(b.Share)
	}
	return value.FormatSize(b.Bytes)
}

// Words is the bound in a sentence.
func (b SizeBound) Words() string {
	if b.Share != 0 {
		return b.String() + " of the column"
	}
	return b.String()
}

// For returns the bytes that an index of a column may have, or 0 for any.
func (b SizeBound) For(columnBytes float64) float64 {
	if b.Share != 0 {
		return max(LeastBound, b.Share*columnBytes)
	}
	return float64(b.Bytes)
}

// Bound returns the goal's size bound.
func (g Goal) Bound() SizeBound { return SizeBound{g.MaxSize, g.MaxShare} }

// WithBound returns a copy with another.
func (g Goal) WithBound(b SizeBound) Goal {
	g.MaxSize = b.Bytes
	g.MaxShare = b.Share
	return g
}

// BelowColumn keeps an index compressed when a worker chooses it again, since the full vectors do not fit.
func BelowColumn() SizeBound { return SizeBound{Share: 1} }
