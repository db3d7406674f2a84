package lenient

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/value"
)

// field reads one field, and returns the name that it has in canonical JSON. Some fields take more than their type says.
// Such a name means the same in all requests.
func field(given any, name string, t reflect.Type, path string) (stored string, canonical any, err error) {
	text, isString := given.(string)
	switch {
	case name == "set" && given != nil:
		canonical, err = parameters(given, path)
	case name == "rows" && isString:
		var r rule.Rule
		err = r.SetRows(text)
		if r.RowsShare != 0 {
			return "rows_share", r.RowsShare, err
		}
		canonical = r.Rows
	case (name == "recall" || name == "rows_share" || name == "max_share") && isString:
		canonical, err = value.Share(text)
	case name == "max_size" && isString && text != "":
		var bound indextype.SizeBound
		bound, err = indextype.ParseSizeBound(text)
		if bound.Share != 0 {
			return "max_share", bound.Share, err
		}
		canonical = bound.Bytes
	case (name == "max_size" || name == "verify_bytes") && isString:
		canonical, err = value.Size(text)
	case t == reflect.TypeFor[[]rule.Index]() && isString:
		var words []any
		for word := range strings.SplitSeq(text, ",") {
			words = append(words, word)
		}
		canonical, err = read(words, t, path)
	default:
		canonical, err = read(given, t, path)
	}
	return name, canonical, err
}

// index reads COLUMN, COLUMN:TYPE or the fields of an index. Rules keep the metric among the parameters.
func index(given any, path string) (any, error) {
	if word, ok := scalarText(given); ok {
		var r rule.Rule
		r.AskFor([]string{word})
		if len(r.Indexes) == 0 {
			return nil, errors.New("write COLUMN or COLUMN:TYPE here")
		}
		return r.Indexes[0], nil
	}
	type withMetric struct {
		rule.Index
		Metric string `json:"metric"`
	}
	fields, err := object(given, reflect.TypeFor[withMetric](), path)
	if err != nil {
		return nil, err
	}
	metric, hasMetric := fields["metric"].(string)
	delete(fields, "metric")
	if !hasMetric {
		return fields, nil
	}
	set, _ := fields["set"].([]any)
	for _, pair := range set {
		key, _, _ := strings.Cut(fmt.Sprint(pair), "=")
		if _, twice := value.Word(key, "metric"); twice {
			return nil, errors.New("metric is given twice, once in set; keep one")
		}
	}
	fields["set"] = append(set, "metric="+metric)
	return fields, nil
}

// nextParameter matches where a further KEY=VALUE begins. Other commas belong to a value, such as a list of stop words.
var nextParameter = regexp.MustCompile(`[,; ]+(\w+ ?=)`)

// parameters reads those of an index: a map, or a list of KEY=VALUE.
func parameters(given any, path string) ([]any, error) {
	pairs := []any{}
	switch given := given.(type) {
	case string:
		for pair := range strings.SplitSeq(nextParameter.ReplaceAllString(given, "\x00$1"), "\x00") {
			pairs = append(pairs, pair)
		}
	case map[string]any:
		members, err := texts(given)
		if err != nil {
			return nil, err
		}
		for _, key := range slices.Sorted(maps.Keys(members)) {
			if members[key] == nil {
				return nil, fmt.Errorf("%.80q has no value; write it as {metric: cosine}", key)
			}
			pairs = append(pairs, fmt.Sprint(key, "=", members[key]))
		}
	default:
		return list(given, reflect.TypeFor[string](), path)
	}
	return pairs, nil
}
