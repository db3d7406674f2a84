package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/value"
)

// field is one of a rule, or of one of its indexes. Nothing stands for its default.
type field[T any] struct {
	input
	show func(*T) string
	read func(*T, string) error
}

// input is a field as a form shows it: with what was typed, also if that is wrong.
type input struct {
	Name, Label, Default, Hint string
	Options                    []string // of a list to choose from
	DefaultHint                string   // of a switch, whose Hint is shown only while it is on
	Lines                      bool     // it may have several
	Value, Error               string
}

// ruleFields are the inputs for the fields of a rule that have one value.
var ruleFields = singleFields()

func singleFields() (list []field[rule.Rule]) {
	for _, f := range rule.Fields() {
		in := input{Name: f.Name, Label: f.Label, Default: f.Default, Hint: f.Help, DefaultHint: f.Otherwise, Options: f.Choices}
		switch f.Kind {
		case rule.Text:
			list = append(list, field[rule.Rule]{in, f.Format, f.Parse})
		case rule.Switch:
			list = append(list, switchField(in, f))
		case rule.List, rule.Nested: // see checklist and indexFields
		}
	}
	return list
}

// switchField offers a field that is true or false as a list of its default and one other option.
func switchField(in input, f rule.Field) field[rule.Rule] {
	on := in.Options[0]
	show := func(r *rule.Rule) string {
		if f.IsDefault(r) {
			return ""
		}
		return on
	}
	return field[rule.Rule]{in, show, func(r *rule.Rule, s string) error {
		if s != "" && s != on {
			return errors.New("choose one of the list")
		}
		return f.Parse(r, strconv.FormatBool(s == on))
	}}
}

// checklist is a field with a box for each of its choices.
type checklist struct {
	rule.Field
	Checked []string
}

// choiceLabel calls a kind of job what the other pages call it.
func choiceLabel(choice string) string {
	if kind, ok := mutation.Parse(strings.ToUpper(choice)); ok {
		return verb(kind)
	}
	return choice
}

func checklistsOf(r *rule.Rule) (lists []checklist) {
	for _, f := range rule.Fields() {
		if f.Kind == rule.List {
			lists = append(lists, checklist{f, value.List(f.Format(r))})
		}
	}
	return lists
}

// readChecklists changes the lists whose boxes differ from what is shown. A browser sends no unchecked box, so the form
// adds an empty value to each list.
func (v *visit) readChecklists(r *rule.Rule) (failed error) {
	for _, list := range checklistsOf(r) {
		sent, has := v.sent()[list.Name]
		checked := value.List(strings.ToLower(strings.Join(sent, ",")))
		if has && !slices.Equal(slices.Sorted(slices.Values(checked)), slices.Sorted(slices.Values(list.Checked))) {
			failed = cmp.Or(failed, list.Parse(r, strings.Join(checked, ",")))
		}
	}
	return failed
}

var indexFields = []field[rule.Index]{
	textField(input{Name: "column", Label: "Column"}, func(x *rule.Index) *string { return &x.Column }),
	textField(input{Name: "type", Label: "Type", Default: "automatic", Options: typeNames()}, func(x *rule.Index) *string { return (*string)(&x.Type) }),
	textField(input{Name: "name", Label: "Name", Default: "COLUMN_idx"}, func(x *rule.Index) *string { return &x.Name }),
	{
		input{Name: "recall", Label: "Recall target", Default: "0.95 for vectors"},
		func(x *rule.Index) string { return recallText(x.Recall) },
		func(x *rule.Index, s string) (err error) { x.Recall, err = text.ParseRecall(s); return err },
	},
	{
		input{Name: "filters", Label: "Filter columns", Default: "none", Hint: "the recall target holds under filters on them, too"},
		func(x *rule.Index) string { return text.FormatColumns(x.Filters) },
		func(x *rule.Index, s string) error { x.Filters = text.ParseColumns(s); return nil },
	},
	{
		input{Name: "max_size", Label: "Largest size", Default: "no limit", Hint: "as 2GB or 25%; a vector index is compressed only to fit that"},
		func(x *rule.Index) string { return x.Bound().String() },
		func(x *rule.Index, s string) error {
			bound, err := indextype.ParseSizeBound(s)
			*x = x.WithBound(bound)
			return err
		},
	},
	{
		input{Name: "set", Label: "Parameters", Default: "as metric=cosine", Hint: "queries that send no metric adopt the index's, which changes their scores", Lines: true},
		func(x *rule.Index) string { return strings.Join(x.Set, "\n") },
		func(x *rule.Index, s string) error { x.Set = pairs(s); return nil },
	},
}

func textField[T any](in input, of func(*T) *string) field[T] {
	return field[T]{in, func(t *T) string { return *of(t) }, func(t *T, s string) error { *of(t) = s; return nil }}
}

func recallText(recall float64) string {
	if recall == 0 {
		return ""
	}
	return strconv.FormatFloat(recall, 'f', -1, 64)
}

func typeNames() (names []string) {
	for _, t := range indextype.All() {
		names = append(names, string(t.Name))
	}
	return names
}

// nextPair finds where a parameter begins. Quoted text is passed over, as a value may be JSON.
var nextPair = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[,;\s]*(?:^|[,;\s])([\w-]+) *= *`)

// pairs reads parameters with line breaks, commas or spaces between them.
func pairs(s string) (list []string) {
	s = nextPair.ReplaceAllStringFunc(s, func(found string) string {
		if key := nextPair.FindStringSubmatch(found)[1]; key != "" {
			return "\n" + key + "="
		}
		return found
	})
	for line := range strings.Lines(s) {
		if line = strings.Trim(line, ",; \t\r\n"); line != "" {
			list = append(list, line)
		}
	}
	return list
}

// ruleForm has every field of a rule.
type ruleForm struct {
	Inputs  []input
	Lists   []checklist
	Indexes []indexForm
}

type indexForm struct {
	Inputs []input
	Number int // from 1
}

func indexPrefix(number int) string { return fmt.Sprintf("index%d_", number) }

func inputsOf[T any](fields []field[T], of *T, prefix string) (list []input) {
	for _, f := range fields {
		f.Name, f.Value = prefix+f.Name, f.show(of)
		list = append(list, f.input)
	}
	return list
}

func formOf(r rule.Rule) ruleForm {
	f := ruleForm{Inputs: inputsOf(ruleFields, &r, ""), Lists: checklistsOf(&r)}
	for i := range r.Indexes {
		f.Indexes = append(f.Indexes, indexForm{inputsOf(indexFields, &r.Indexes[i], indexPrefix(i+1)), i + 1})
	}
	if len(f.Indexes) == 0 {
		f.addIndex()
	}
	return f
}

func (f *ruleForm) addIndex() {
	n := len(f.Indexes) + 1
	f.Indexes = append(f.Indexes, indexForm{inputsOf(indexFields, &rule.Index{}, indexPrefix(n)), n})
}

// readFields changes what was sent and differs from what is shown. So a field that the form lacks stays as it is.
func readFields[T any](v *visit, fields []field[T], into *T, prefix string) (list []input, failed error) {
	list = inputsOf(fields, into, prefix)
	for i, f := range fields {
		in := &list[i]
		typed := strings.ReplaceAll(v.exact(in.Name), "\r\n", "\n")
		if !v.sent().Has(in.Name) || typed == in.Value {
			continue
		}
		in.Value = typed
		if err := f.read(into, strings.TrimSpace(typed)); err != nil {
			in.Error, failed = err.Error(), cmp.Or(failed, fmt.Errorf("%s: %w", f.Label, err))
		}
	}
	return list, failed
}

// readRule puts the form that was sent into a rule, and returns it as it is to be shown again.
func (v *visit) readRule(r *rule.Rule) (f ruleForm, err error) {
	if err := v.readShortForm(r); err != nil {
		return formOf(*r), err
	}
	f = formOf(*r)
	f.Inputs, err = readFields(v, ruleFields, r, "")
	err = cmp.Or(err, v.readChecklists(r))
	f.Lists = checklistsOf(r)
	if v.sent().Has(indexPrefix(1) + "column") {
		err = cmp.Or(err, v.readIndexes(r, &f))
	}
	if err = cmp.Or(err, r.Respell()); err != nil {
		return f, badValue(err)
	}
	checked, refusal := rule.Check(*r)
	if refusal != nil {
		return f, badValue(refusal)
	}
	*r = checked
	return formOf(*r), nil
}

// readIndexes leaves out the indexes that are to be removed, and those of which nothing is said.
func (v *visit) readIndexes(r *rule.Rule, f *ruleForm) (failed error) {
	old := r.Indexes
	r.Indexes, f.Indexes = nil, nil
	for n := 1; v.sent().Has(indexPrefix(n) + "column"); n++ {
		if v.form(indexPrefix(n)+"remove") != "" {
			continue
		}
		x := v.shownIndex(old, n)
		inputs, err := readFields(v, indexFields, &x, indexPrefix(n))
		if !slices.ContainsFunc(inputs, func(in input) bool { return strings.TrimSpace(in.Value) != "" }) {
			continue
		}
		if x.Column == "" {
			inputs[0].Error = "an index needs a column"
			err = errors.New(inputs[0].Error + "; name one, or check Remove")
		}
		shown := len(f.Indexes) + 1
		for i := range inputs {
			inputs[i].Name = indexPrefix(shown) + indexFields[i].Name
		}
		r.Indexes, f.Indexes, failed = append(r.Indexes, x), append(f.Indexes, indexForm{inputs, shown}), cmp.Or(failed, err)
	}
	if len(f.Indexes) == 0 {
		f.addIndex()
	}
	return failed
}

// shownIndex is the index that a part of the form began with. Those after a removed one have moved up, so its column and
// name count before its number.
func (v *visit) shownIndex(old []rule.Index, number int) rule.Index {
	column, name := v.exact(indexPrefix(number)+"column"), v.exact(indexPrefix(number)+"name")
	if i := slices.IndexFunc(old, func(x rule.Index) bool { return x.Column == column && x.Name == name }); i >= 0 {
		return old[i]
	}
	if number <= len(old) {
		return old[number-1]
	}
	return rule.Index{}
}

// readShortForm reads the form that has the indexes as a list of columns, with one goal for those of vectors.
func (v *visit) readShortForm(r *rule.Rule) error {
	before := *r
	if v.sent().Has("indexes") {
		r.AskFor(strings.Split(v.form("indexes"), ","))
	}
	if !v.sent().Has("recall") {
		return nil
	}
	return v.aim(r, before, postedGoal(v.form))
}

func badValue(err error) *api.Problem {
	if r, refused := refuse.As(err); refused {
		return &api.Problem{Status: http.StatusBadRequest, Detail: r.Message, Step: r.Step}
	}
	return &api.Problem{Status: http.StatusBadRequest, Detail: err.Error()}
}
