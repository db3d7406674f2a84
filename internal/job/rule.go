package job

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/value"
)

// Bounds and defaults of rules.
const (
	MaxRules       = 1000
	maxRuleIndexes = 64
	maxRuleText    = 16 << 10 // bytes of one rule; its history holds two
	minLag         = Duration(10 * time.Second)
	defaultLag     = Duration(time.Hour)
	defaultKeep    = Duration(7 * 24 * time.Hour)
	stars          = `*?[\` // what makes a name a pattern
)

// Rule says how the tables under a pattern are to be. What it leaves out has a good default.
type Rule struct {
	Tables string `cbor:"1,keyasint" json:"tables" doc:"CATALOG/NAME; * stands for any text in a name, ** for any folders"`
	// Indexes are created where they are missing. Others that a table has are kept fresh, too.
	Indexes      []RuleIndex  `cbor:"2,keyasint,omitzero" json:"indexes,omitzero" doc:"that each table gets once it has enough rows"`
	Lag          Duration     `cbor:"3,keyasint,omitzero" json:"lag,omitzero" doc:"how long new rows may be missing from an index; default: 1h"`
	Rows         int64        `cbor:"4,keyasint,omitzero" json:"rows,omitzero" minimum:"0" doc:"how many unindexed rows an index may have; default: 5 % of the table"`
	RowsShare    float64      `cbor:"11,keyasint,omitzero" json:"rows_share,omitzero" level:"2" doc:"in place of rows: their share of the table, above 0 and at most 1; rows also takes it, as 5%"`
	KeepVersions Duration     `cbor:"5,keyasint,omitzero" json:"keep_versions,omitzero" doc:"how long old versions are kept; default: 7d"`
	Hours        string       `cbor:"6,keyasint,omitzero" json:"hours,omitzero" doc:"when work may begin, as 22:00-06:00 in UTC, or 22:00-06:00 Europe/Berlin; default: always"`
	Never        []string     `cbor:"7,keyasint,omitzero" json:"never,omitzero" doc:"what is not done by itself: OPTIMIZE, REPLACE, COMPACT, CLEANUP or CHECK"`
	OldestReader LanceVersion `cbor:"10,keyasint,omitzero" json:"oldest_reader,omitzero" level:"2" doc:"the oldest library that reads the tables, as lancedb-0.30.0 or lance-3.0; older writers count, too"`
	FreshHandles bool         `cbor:"12,keyasint,omitzero" json:"fresh_handles,omitzero" level:"3" doc:"applications refresh their open handles, so cleanup need not keep the last version that they wrote"`

	UpdatedAt Millis `cbor:"8,keyasint,omitzero" json:"updated_at,omitzero"`
	UpdatedBy string `cbor:"9,keyasint,omitzero" json:"updated_by,omitzero"`
}

// RuleIndex is an index that a rule asks for.
type RuleIndex struct {
	Column string    `cbor:"1,keyasint" json:"column"`
	Name   string    `cbor:"2,keyasint,omitzero" json:"name,omitzero" doc:"default: COLUMN_idx"`
	Type   IndexType `cbor:"3,keyasint,omitzero" json:"type,omitzero" doc:"default: follows from the column"`
	Set    []string  `cbor:"4,keyasint,omitzero" json:"set,omitzero" doc:"parameters, as metric=cosine"`

	Recall  float64 `cbor:"5,keyasint,omitzero" json:"recall,omitzero" level:"2" doc:"of a vector index: the recall to reach and to keep; default: 0.95 for a new index without a type"`
	MaxSize int64   `cbor:"6,keyasint,omitzero" json:"max_size,omitzero" level:"2" doc:"the most bytes that the index may have when it is built"`
}

// IndexName is the name that the index gets.
func (x RuleIndex) IndexName() string { return cmp.Or(x.Name, x.Column+"_idx") }

// Properties are the parameters, as a submission has them.
func (x RuleIndex) Properties() map[string]string {
	given := make(map[string]string, len(x.Set))
	for _, pair := range x.Set {
		key, value, _ := strings.Cut(pair, "=")
		given[key] = value
	}
	return given
}

// Word is the index as AskFor takes it.
func (x RuleIndex) Word() string {
	if column, _ := splitIndexWord(x.Column); x.Type == "" && column == x.Column {
		return x.Column
	}
	return x.Column + ":" + lower(string(x.Type))
}

// splitIndexWord takes COLUMN:TYPE apart. A column's name may have colons too, as dc:title. So what follows the last one is
// a type only if it is empty, the name of a type, or a misspelling of one.
func splitIndexWord(word string) (column, kind string) {
	i := strings.LastIndexByte(word, ':')
	if i < 0 {
		return word, ""
	}
	kind = SpellIndexType(strings.TrimSpace(word[i+1:]))
	_, known := findIndexType(kind)
	if known || kind == "" || strings.HasPrefix(lower(kind), "ivf") || strings.HasPrefix(lower(kind), "hnsw") || slices.ContainsFunc(indexTypes, func(d IndexTypeDef) bool {
		return EditDistance(lower(kind), lower(string(d.Name))) <= len(d.Name)/4
	}) {
		return word[:i], kind
	}
	return word, ""
}

// AskFor changes which indexes the rule asks for. Each word is COLUMN or COLUMN:TYPE. What the rule says of such an index
// already, as its name, stays.
func (r *Rule) AskFor(words []string) {
	old := r.Indexes
	r.Indexes = nil
	for _, word := range words {
		column, kind := splitIndexWord(strings.TrimSpace(word))
		if column == "" && kind == "" {
			continue
		}
		x := RuleIndex{Column: column}
		if i := slices.IndexFunc(old, func(o RuleIndex) bool {
			return o.Column == column && (kind == "" || o.Type == "" || lower(kind) == lower(string(o.Type)))
		}); i >= 0 {
			x = old[i]
			old = slices.Delete(slices.Clone(old), i, i+1)
		}
		if kind != "" {
			x.Type = IndexType(kind)
		}
		r.Indexes = append(r.Indexes, x)
	}
}

// Pattern reports whether the rule is for all tables that fit, and not for one.
func (r *Rule) Pattern() bool { return strings.ContainsAny(r.Tables, stars) }

// MaxLag is how long new rows may be missing from an index.
func (r *Rule) MaxLag() time.Duration { return time.Duration(cmp.Or(r.Lag, defaultLag)) }

// Keeps is how long old versions are kept.
func (r *Rule) Keeps() Duration { return cmp.Or(r.KeepVersions, defaultKeep) }

// Allows reports whether the rule lets a mutation happen by itself.
func (r *Rule) Allows(m Mutation) bool { return !slices.Contains(r.Never, m.String()) }

// RowLimit is how many unindexed rows are too many in a table of some rows, or 0 if the rule does not say.
func (r *Rule) RowLimit(rows int64) int64 {
	if r.RowsShare == 0 {
		return r.Rows
	}
	const noise = 1e-6 // 7 % of 100 is a little more than 7 in binary
	return max(1, int64(math.Ceil(r.RowsShare*float64(rows)-noise)))
}

// Opens returns when work may begin: at the given time, or later. It may look up a time zone, so no transition calls it.
func (r *Rule) Opens(now time.Time) time.Time {
	if w, ok := value.ReadWindow(r.Hours); ok {
		return w.Opens(now)
	}
	return now
}

// OpenTime returns how much of the time between two instants lies within the rule's hours.
func (r *Rule) OpenTime(since, until time.Time) time.Duration {
	if w, ok := value.ReadWindow(r.Hours); ok {
		return w.OpenTime(since, until)
	}
	return until.Sub(since)
}

// HoursText is the rule's hours with their time zone, or nothing.
func (r *Rule) HoursText() string {
	if w, ok := value.ReadWindow(r.Hours); ok && !w.Zoned() {
		return r.Hours + " UTC"
	}
	return r.Hours
}

// level is the feature level of the masters that read the rule's hours.
func (r *Rule) level() int32 {
	if w, _ := value.ReadWindow(r.Hours); w.Zoned() {
		return 2
	}
	return 1
}

// RuleFor returns the rule that counts for a table, or nil. The most specific pattern wins: a name before a pattern,
// then the one with more text before its first star, then one for a single folder.
func RuleFor(rules []*Rule, name string) *Rule {
	var best *Rule
	for _, r := range rules {
		if matches(strings.Split(r.Tables, "/"), strings.Split(name, "/")) && (best == nil || moreSpecific(r.Tables, best.Tables)) {
			best = r
		}
	}
	return best
}

func moreSpecific(a, b string) bool {
	literal := func(pattern string) int {
		if i := strings.IndexAny(pattern, stars); i >= 0 {
			return i
		}
		return MaxName + 1
	}
	folders := func(pattern string) int { return strings.Count(pattern, "**") }
	return cmp.Or(cmp.Compare(literal(a), literal(b)), cmp.Compare(folders(b), folders(a)), cmp.Compare(len(a), len(b)), cmp.Compare(b, a)) > 0
}

func matches(pattern, name []string) bool {
	switch {
	case len(pattern) == 0:
		return len(name) == 0
	case pattern[0] == "**" && len(pattern) > 1 && matches(pattern[1:], name):
		return true
	case len(name) == 0:
		return false
	case pattern[0] == "**":
		return len(pattern) == 1 || matches(pattern, name[1:])
	}
	same, err := path.Match(pattern[0], name[0])
	return (err == nil && same || pattern[0] == name[0]) && matches(pattern[1:], name[1:])
}

// noName reports whether a part of a pattern fits no name, or could only lead elsewhere.
func noName(part string) bool {
	_, malformed := path.Match(part, "")
	return malformed != nil || part == "" || part == "." || part == ".."
}

func (r *Rule) textSize() int {
	size := len(r.Tables) + len(r.Hours) + len(strings.Join(r.Never, ""))
	for _, x := range r.Indexes {
		size += len(x.Column) + len(x.Name) + len(x.Type) + len(strings.Join(x.Set, ""))
	}
	return size
}

// RulesIn returns the patterns of the rules that are about a catalog's tables.
func RulesIn(v interface{ Rules() []*Rule }, catalog string) (patterns []string) {
	for _, r := range v.Rules() {
		if strings.HasPrefix(r.Tables, catalog+"/") {
			patterns = append(patterns, r.Tables)
		}
	}
	return patterns
}

// ruled refuses to change a catalog under its rules. They would count for other tables then.
func ruled(v View, catalog, what string) *Refusal {
	rules := RulesIn(v, catalog)
	if len(rules) == 0 {
		return nil
	}
	return refuse(CodeInUse, fmt.Sprintf("catalog %q was not %s: rules keep its tables (%d)", catalog, what, len(rules)),
		"remove them first with: lancemaster rule remove "+Quoted(rules[0]))
}

// CheckRule returns a rule in its stored spelling, or says what is wrong with it.
func CheckRule(r Rule) (Rule, *Refusal) {
	catalog, rest, _ := strings.Cut(r.Tables, "/")
	_, hours := value.ReadWindow(r.Hours)
	r.Tables = strings.TrimSuffix(r.Tables, datasetSuffix)
	of := fmt.Sprintf("the rule for %+q", clipped(r.Tables))
	switch {
	case catalog == "" || rest == "" || strings.ContainsAny(catalog, stars) || slices.ContainsFunc(strings.Split(rest, "/"), noName):
		return r, refuse(CodeInvalid, fmt.Sprintf("%+q does not say in which catalog which tables are", clipped(r.Tables)), "write CATALOG/NAME, as lake/items or 'lake/**'")
	case strings.Count("/"+r.Tables+"/", "/**/") > 1: // to match more could take for ever
		return r, invalid("%s has ** twice; once is enough", of)
	case r.textSize() > maxRuleText:
		return r, invalid("%s has %d bytes; at most %d are allowed", of, r.textSize(), maxRuleText)
	case r.Lag != 0 && r.Lag < minLag:
		return r, invalid("%s has a lag of %s; the least is %s", of, r.Lag, minLag)
	case r.Rows < 0 || r.KeepVersions < 0:
		return r, invalid("%s has a negative number", of)
	case r.Hours != "" && !hours:
		return r, invalid("%s has the hours %+q; write them as 22:00-06:00, in UTC", of, clipped(r.Hours))
	case len(r.Indexes) > maxRuleIndexes:
		return r, invalid("%s has %d indexes; at most %d are allowed", of, len(r.Indexes), maxRuleIndexes)
	}
	if refusal := cmp.Or(checkName("the pattern", r.Tables), r.checkShare(of)); refusal != nil {
		return r, refusal
	}
	r.Never = slices.Clone(r.Never)
	for i, word := range r.Never {
		m, ok := ParseMutation(upper(word))
		if !ok || !m.Upkeep() && m != MutationReplace {
			return r, invalid("%s never does %+q; only OPTIMIZE, REPLACE, COMPACT, CLEANUP and CHECK can be left out", of, clipped(word))
		}
		r.Never[i] = m.String()
	}
	r.Indexes = slices.Clone(r.Indexes)
	return r, checkRuleIndexes(r.Indexes, of)
}

func (r *Rule) checkShare(of string) *Refusal {
	switch {
	case !(0 <= r.RowsShare && r.RowsShare <= 1):
		return invalid("%s has a rows_share of %v; it is above 0 and at most 1", of, r.RowsShare)
	case r.RowsShare != 0 && r.Rows != 0:
		return invalid("%s has both rows and rows_share; keep one", of)
	}
	return nil
}

// checkRuleIndexes checks the indexes of a rule, and stores their types in one spelling.
func checkRuleIndexes(indexes []RuleIndex, of string) *Refusal {
	names := map[string]bool{}
	for i := range indexes {
		x := &indexes[i]
		if refusal := checkRuleIndex(x, of); refusal != nil {
			return refusal
		}
		key := lower(x.IndexName())
		if names[key] {
			return invalid("%s has the index %s twice", of, printable(x.IndexName()))
		}
		names[key] = true
	}
	return nil
}

func checkRuleIndex(x *RuleIndex, of string) *Refusal {
	if refusal := checkName("the column of an index in "+of, x.Column); refusal != nil {
		return refusal
	}
	if name := x.IndexName(); len(name) > MaxIndexName || strings.HasPrefix(lower(name), ReservedPrefix) {
		return invalid("%s cannot have an index called %s: a name has at most %d bytes and does not begin with %s", of, printable(name), MaxIndexName, ReservedPrefix)
	}
	possible := indexTypes // the type follows from the column, which is not known here
	if x.Type != "" {
		d, ok := findIndexType(string(x.Type))
		if !ok {
			return refuse(CodeInvalid, fmt.Sprintf("%s has an index of the unknown type %+q", of, clipped(string(x.Type))), "choose one of "+indexTypeNames())
		}
		x.Type, possible = d.Name, []IndexTypeDef{d}
	}
	if refusal := (Goal{Recall: x.Recall, MaxSize: x.MaxSize}).CheckBounds(); refusal != nil {
		refusal.Message = of + ": " + refusal.Message
		return refusal
	}
	if x.Recall != 0 && !x.MayBeVector() {
		return refuse(CodeInvalid, fmt.Sprintf("%s sets a recall target on the %s index of %+q, which is exact", of, x.Type, clipped(x.Column)), "leave it out")
	}
	for _, pair := range x.Set {
		if key, _, ok := strings.Cut(pair, "="); !ok || key == "" {
			return invalid("%s sets %+q; write it as metric=cosine", of, clipped(pair))
		}
		if !slices.ContainsFunc(possible, func(d IndexTypeDef) bool { return d.accepts(pair) }) {
			return refuse(CodeInvalid, fmt.Sprintf("%s sets %+q on %+q, which no index takes", of, clipped(pair), clipped(x.Column)), whatTheyTake(possible, pair))
		}
	}
	return nil
}

// whatTheyTake lists the parameters of some index types, or the values of the one that was set.
func whatTheyTake(types []IndexTypeDef, pair string) string {
	var names []string
	for _, d := range types {
		for _, p := range d.Params {
			if strings.HasPrefix(lower(pair), p.Name+"=") {
				return p.advice()
			}
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) == 0 {
		return string(types[0].Name) + " takes no parameters: leave it out"
	}
	return "there are " + strings.Join(names, ", ")
}

// upper is the other way round of lower.
func upper(s string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return r - 'a' + 'A'
		}
		return r
	}, s)
}

// SameRule reports whether two rules say the same.
func SameRule(a, b *Rule) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Tables == b.Tables && a.Lag == b.Lag && a.Rows == b.Rows && a.RowsShare == b.RowsShare && a.KeepVersions == b.KeepVersions && a.Hours == b.Hours &&
		a.OldestReader == b.OldestReader && a.FreshHandles == b.FreshHandles && slices.Equal(a.Never, b.Never) && slices.EqualFunc(a.Indexes, b.Indexes, func(x, y RuleIndex) bool {
		return x.Column == y.Column && x.Name == y.Name && x.Type == y.Type && slices.Equal(x.Set, y.Set) &&
			x.Recall == y.Recall && x.MaxSize == y.MaxSize
	})
}

// ruleView is what changed rules depend on.
type ruleView interface {
	Cluster() Cluster
	Rules() []*Rule
	Catalog(name string) *Catalog
	Settings() Settings
}

// TryRules returns what given rules would change, or why they would be refused.
func TryRules(v ruleView, put []Rule) ([]RuleChange, *Refusal) {
	change, refusal := changeRules(v, ChangeRules{Put: put})
	return append([]RuleChange{}, change.Rules...), refusal
}

// ruleAt refuses to change a rule that is not as the caller has seen it.
func ruleAt(old *Rule, tables string, expected *Millis) *Refusal {
	if expected == nil || old == nil && *expected == 0 || old != nil && old.UpdatedAt == *expected {
		return nil
	}
	return refuse(CodeRevisionMismatch, fmt.Sprintf("somebody has changed the rule for %+q meanwhile", clipped(tables)),
		"look at it as it is now, and ask again if you still want the change: lancemaster rule list")
}

// changeRules changes rules together: all or none. One that says the same as before stays as it is.
func changeRules(v ruleView, c ChangeRules) (Change, *Refusal) {
	var change Change
	next, given := map[string]*Rule{}, map[string]bool{}
	for _, r := range v.Rules() {
		next[r.Tables] = r
	}
	set := func(tables string, r *Rule) {
		change.Rules = append(change.Rules, RuleChange{Tables: tables, Old: next[tables], New: r, At: c.At, Actor: c.Actor})
		setEntry(next, tables, r)
	}
	for _, tables := range c.Remove {
		if next[tables] == nil {
			return Change{}, refuse(CodeNotFound, fmt.Sprintf("there is no rule for %+q", clipped(tables)), "see: lancemaster rule list")
		}
		set(tables, nil)
		given[tables] = true
	}
	for _, rule := range c.Put {
		r, refusal := CheckRule(rule)
		if refusal != nil {
			return Change{}, refusal
		}
		if !r.Allows(MutationCheck) { // an older master would refuse the word
			if refusal := CheckKind(v.Cluster().Level, MutationCheck); refusal != nil {
				return Change{}, refusal
			}
		}
		name, _, _ := strings.Cut(r.Tables, "/")
		if catalog := v.Catalog(name); catalog == nil || catalog.Root == "" {
			return Change{}, refuse(CodeNotFound, fmt.Sprintf("%+q is under no catalog that has a root", clipped(r.Tables)), "see: lancemaster catalog list")
		}
		if least := LeastRetention(v.Cluster().Level, v.Settings()); r.KeepVersions != 0 && r.KeepVersions < least {
			return Change{}, refuse(CodeInvalid, fmt.Sprintf("the rule for %+q keeps versions for %s; jobs may need those of the last %s", clipped(r.Tables), r.KeepVersions, least),
				keepLonger(v.Cluster().Level))
		}
		if given[r.Tables] {
			return Change{}, invalid("the rule for %+q is given twice", clipped(r.Tables))
		}
		given[r.Tables] = true
		if SameRule(&r, next[r.Tables]) {
			continue
		}
		if refusal := ruleAt(next[r.Tables], r.Tables, c.Expected); refusal != nil {
			return Change{}, refusal
		}
		r.UpdatedAt, r.UpdatedBy = c.At, c.Actor
		set(r.Tables, &r)
	}
	if len(next) > MaxRules {
		return Change{}, invalid("a cluster has at most %d rules; let one with ** stand for many", MaxRules)
	}
	change.Answer = Answer{Existing: len(change.Rules) == 0, Count: len(change.Rules)}
	return change, nil
}
