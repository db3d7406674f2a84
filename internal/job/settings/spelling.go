package settings

import (
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Spell brings a setting's value into a spelling that Check reads, which also checks its range. Transitions do not
// call it: an old entry must be refused as it was.
func Spell(name, text string) (string, *refuse.Refusal) {
	if _, refusal := Check(name, text); refusal == nil {
		return text, nil
	}
	d, _ := find(name)
	spelled, err := d.spell(text)
	if err != nil {
		return "", d.invalid(err.Error())
	}
	return spelled, nil
}

func (d Def) spell(text string) (string, error) {
	switch d.Type {
	case Bool:
		b, err := value.Bool(text)
		return strconv.FormatBool(b), err
	case Int:
		n, err := value.Count(text)
		return strconv.FormatInt(n, 10), err
	case Duration:
		p, err := value.Duration(text)
		return times.FormatDuration(p), err
	default:
		if d.choices == nil {
			return text, nil
		}
		list := value.List(text)
		for i, word := range list {
			list[i], _ = value.Word(word, d.choices...)
		}
		return strings.Join(list, ","), nil
	}
}
