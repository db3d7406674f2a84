// Package redaction has what goes into and comes out of the jobs that erase chosen rows: FIND and ERASE.
package redaction

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Filter chooses the rows of a FIND or an ERASE. It is personal data: no record has it, and printing it shows nothing.
type Filter string

// MaxFilter bounds a filter, in bytes. It has room for a list of ten thousand keys.
const MaxFilter = 256 << 10

const hiddenFilter = "(a filter)"

// Format implements [fmt.Formatter].
func (Filter) Format(s fmt.State, _ rune) { _, _ = fmt.Fprint(s, hiddenFilter) }

// LogValue implements [slog.LogValuer].
func (Filter) LogValue() slog.Value { return slog.StringValue(hiddenFilter) }

// Check refuses a filter that does not go with a kind of job, or the lack of one. Only a worker can parse it.
func (f Filter) Check(m mutation.Kind) *refuse.Refusal {
	switch {
	case !m.ChoosesRows() && f != "":
		return refuse.With(refuse.CodeInvalid, "where goes with FIND and ERASE only", "leave it out")
	case !m.ChoosesRows():
	case strings.TrimSpace(string(f)) == "":
		return refuse.With(refuse.CodeInvalid, "the filter is empty", "choose the rows, as with customer = 42")
	case len(f) > MaxFilter:
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("the filter has more than %d bytes", MaxFilter), "erase the rows in several parts")
	case !utf8.ValidString(string(f)) || strings.ContainsRune(string(f), 0):
		return refuse.With(refuse.CodeInvalid, "the filter is not text in UTF-8", "save it in that encoding")
	}
	return nil
}

// ErasuresFolder is where a table has the receipts of its erasures.
const ErasuresFolder = "_lancemaster/erasures"

// Repeat is the next step after such a job has failed, since no record has its filter.
var Repeat = remedy.Do("run the same reclaim --erase --where again")

// The figures of a FIND and an ERASE.
const (
	FigureFilesToRewrite   = "files_to_rewrite"
	FigureIndexesToRebuild = "indexes_to_rebuild"
	FigureBytesToWrite     = "bytes_to_write" // an estimate
	FigureBytesFreed       = "bytes_freed"
	FigureObstacles        = "obstacles"  // how many of a FIND's notices rule the erasure out
	FigureUnfinished       = "unfinished" // 1: an earlier erasure was cut short
	FigureFinished         = "finished"   // 1: no version has the rows, and no replaced file is left
	FigureNames            = "names"      // the branches, tags and pins, of which Result.Losses may have only a part
)

// RowLoss is how many rows an erasure takes from a branch, a tag or a pin.
type RowLoss struct {
	Kind string `cbor:"1,keyasint" json:"kind" enum:"branch,tag,pin" max:"6"`
	Name string `cbor:"2,keyasint" json:"name" max:"255"`
	Rows int64  `cbor:"3,keyasint,omitzero" json:"rows"`
}

// Bounds of the losses in a result.
const (
	MaxRowLosses = 1000
	maxRefName   = 255
)

// ParseRowLosses keeps what can be read of a worker's list, within the bounds.
func ParseRowLosses(text []byte) (kept []RowLoss) {
	var reported []RowLoss
	if json.Unmarshal(text, &reported) != nil {
		return nil
	}
	for _, loss := range reported[:min(len(reported), MaxRowLosses)] {
		if slices.Contains([]string{"branch", "tag", "pin"}, loss.Kind) && loss.Rows >= 0 {
			loss.Name = safetext.Cut(safetext.WithoutControls(loss.Name), maxRefName)
			kept = append(kept, loss)
		}
	}
	return kept
}
