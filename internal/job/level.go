package job

import (
	"reflect"
	"strconv"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// A feature level is what all masters of a cluster can read and write. During an upgrade, masters of two builds apply
// one journal. The newer build writes nothing new until the level is raised, which needs every master to support it.
//
// What a level adds is tagged with it: a field of a type, or the header of a new
// command. nextlevel.go is in no release: it makes a build that is one level ahead, to
// test upgrades with.

const (
	// CurrentLevel is the highest feature level of a normal build.
	CurrentLevel int32 = 9
	// OldestLevel is that of release 0.8.0, the oldest whose masters and workers can take part. A leader raises the level to
	// it before it serves, so only the state machine, which replays old entries, knows of lower ones.
	OldestLevel int32 = 7
	// NextLevel is that of the build tag nextlevel. Its fields are tagged level:"next".
	NextLevel = CurrentLevel + 1
	// RoutineLevel is the first with Spec.Routine and Quality.ChosenRows.
	RoutineLevel int32 = 4
	// BusyLevel is the first at which a status says what compactions have lost to other writers, and at which an erasure has
	// its own backoff and no charge.
	BusyLevel int32 = 6
	// HistoryLevel is the first with LatestJob.Earlier. Below it, a rule's job is removed as soon as the next of its kind has gone well.
	HistoryLevel int32 = 7
	// AccountLevel is the first at which a table's record has the bytes that jobs have added, their requests, and what tags keep.
	AccountLevel int32 = 9
)

// FieldLevel returns the feature level that added a field.
func FieldLevel(f reflect.StructField) int32 {
	switch tag := f.Tag.Get("level"); tag {
	case "":
		return 1
	case "next":
		return NextLevel
	default:
		level, _ := strconv.ParseInt(tag, 10, 32)
		return int32(level)
	}
}

// LevelOf returns the lowest feature level that knows all that a value holds: the
// highest tag "level" among the fields that are set.
func LevelOf(v any) int32 { return levelOf(reflect.ValueOf(v)) }

func levelOf(v reflect.Value) int32 {
	need := int32(1)
	if !v.IsValid() {
		return need
	}
	switch v.Type() { // their level depends on their value
	case reflect.TypeFor[[]byte]():
		return need
	case reflect.TypeFor[indextype.Type](), reflect.TypeFor[rule.Index](), reflect.TypeFor[authz.Role]():
		own, _ := reflect.TypeAssert[interface{ FeatureLevel() int32 }](v)
		need = own.FeatureLevel()
	case reflect.TypeFor[rule.Rule]():
		r, _ := reflect.TypeAssert[rule.Rule](v)
		need = r.FeatureLevel()
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			return levelOf(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			need = max(need, levelOf(v.Index(i)))
		}
	case reflect.Struct:
		for i, level := range fieldLevels(v.Type()) {
			if level > need && !v.Field(i).IsZero() {
				need = level
			}
			need = max(need, levelOf(v.Field(i)))
		}
	default:
	}
	return need
}

// WithinLevel returns a struct without its own fields of higher levels.
func WithinLevel[T any](v T, level int32) T {
	fields := reflect.ValueOf(&v).Elem()
	for i, need := range fieldLevels(fields.Type()) {
		if need > level {
			fields.Field(i).SetZero()
		}
	}
	return v
}

// knownLevels keeps what fieldLevels has found: each command is checked several times, and parsing tags is slow.
var knownLevels sync.Map

func fieldLevels(t reflect.Type) []int32 {
	if known, ok := knownLevels.Load(t); ok {
		levels, _ := known.([]int32)
		return levels
	}
	levels := make([]int32, t.NumField())
	for i := range levels {
		levels[i] = FieldLevel(t.Field(i))
	}
	knownLevels.Store(t, levels)
	return levels
}

// CheckLevel refuses a command that the level in force does not know. The proposer checks this first. If such a command
// is journaled anyway, masters of older builds stop, and the others must do nothing.
func CheckLevel(inForce int32, c Command) *refuse.Refusal {
	need, level := LevelOf(c), max(inForce, 1)
	if need <= level {
		return nil
	}
	return refuse.AboveLevel("this "+c.Name()+" request", need, level)
}

// TakeNextLevel copies the fields that only the build tag nextlevel has.
func (c *Cluster) TakeNextLevel(from TermStart) { c.later = from.later }
