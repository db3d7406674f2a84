package rule

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/value"
)

// SetRows reads the limit of unindexed rows, as 100k or 5%. Nothing stands for the default.
func (r *Rule) SetRows(text string) (err error) {
	r.Rows = 0
	r.RowsShare = 0
	if strings.TrimSpace(text) != "" {
		r.Rows, r.RowsShare, err = value.Rows(text)
	}
	return err
}

// RowsText is the limit of unindexed rows as SetRows reads it.
func (r *Rule) RowsText() string {
	switch {
	case r.RowsShare != 0:
		return value.FormatShare(r.RowsShare)
	case r.Rows != 0:
		return strconv.FormatInt(r.Rows, 10)
	}
	return ""
}

// setHours reads hours in any spelling. It keeps one that masters of every release read.
func (r *Rule) setHours(text string) error {
	hours, err := value.Hours(text)
	if err != nil {
		return err
	}
	if w, known := value.ReadWindow(text); known && !w.Zoned() {
		hours = text
	}
	r.Hours = hours
	return nil
}

// Respell brings the hours, the forbidden work and the indexes of a rule into spellings that Check reads. Transitions do
// not call it: an old entry must be refused as it was.
func (r *Rule) Respell() error {
	err := r.setHours(r.Hours)
	if err != nil {
		return err
	}
	if len(r.Never) > 0 {
		r.Never = value.List(strings.Join(r.Never, ","))
	}
	r.Indexes = slices.Clone(r.Indexes)
	for i := range r.Indexes {
		x := &r.Indexes[i]
		x.Type = indextype.Type(indextype.Spell(string(x.Type)))
		x.Set = slices.Clone(x.Set)
		for j, pair := range x.Set {
			if key, text, ok := strings.Cut(pair, "="); ok {
				if key, text, err = indextype.SpellProperty(key, text); err != nil {
					return err
				}
				x.Set[j] = key + "=" + text
			}
		}
	}
	return nil
}
