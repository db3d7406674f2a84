package indextype

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/value"
)

// What people type is brought into a spelling that every release reads before it is checked and journaled. Transitions
// do not call these functions: an old entry must be refused as it was. What a release reads is left as it is, so that
// a request that is sent again keeps its hash.

// Spell turns IvfPq or b-tree into a name that Parse reads. Other words stay as they are.
func Spell(s string) string {
	if _, known := Find(s); known {
		return s
	}
	for _, d := range defs {
		if _, ok := value.Word(s, append([]string{string(d.Name)}, d.Aliases...)...); ok {
			return string(d.Name)
		}
	}
	return s
}

// ResemblesType reports whether a word is the name of a type, or a misspelling of one.
func ResemblesType(word string) bool {
	word = safetext.Lower(word)
	return strings.HasPrefix(word, "ivf") || strings.HasPrefix(word, "hnsw") || slices.ContainsFunc(defs, func(d Def) bool {
		return d.named(word) || safetext.EditDistance(word, safetext.Lower(string(d.Name))) <= len(d.Name)/4
	})
}

// SpellProperty respells a parameter of an index. All types that know a name read the same kind of value for it. What
// no type takes stays as it is, and is refused where the type is known.
func SpellProperty(key, text string) (string, string, error) {
	for _, d := range defs {
		for _, p := range d.Params {
			if _, ok := value.Word(key, p.Name); !ok {
				continue
			}
			if safetext.Lower(key) != p.Name {
				key = p.Name
			}
			spelled, err := p.spell(text)
			if errors.As(err, new(*value.AmbiguousError)) {
				return key, text, fmt.Errorf("%s: %w", key, err)
			}
			if err == nil {
				return key, spelled, nil
			}
		}
	}
	return key, text, nil
}

func (p Param) spell(text string) (string, error) {
	if p.Name == customStopWords && !strings.HasPrefix(text, "[") { // "the, a" does not mean " a"
		words := strings.Split(text, ",")
		for i := range words {
			words[i] = strings.TrimSpace(words[i])
		}
		return strings.Join(words, ","), nil
	}
	if _, known := p.word(text); known {
		return text, nil
	}
	if word, ok := value.Word(text, p.Words...); ok {
		return word, nil
	}
	if word, ok := value.Word(text, p.MoreWords...); ok && p.Words != nil {
		return word, nil
	}
	switch {
	case slices.Equal(p.Words, yesNo):
		b, err := value.Bool(text)
		return strconv.FormatBool(b), err
	case p.Name == probability:
		x, err := value.Share(text)
		return strconv.FormatFloat(x, 'g', -1, 64), err
	case p.parse != nil, text != "" && strings.Trim(text, "0123456789") == "":
		return text, nil
	}
	n, err := value.Count(text)
	return strconv.FormatInt(n, 10), err
}
