package job

import (
	"fmt"
	"strings"
)

// Mutation names a kind of job.
type Mutation uint8

// The numbers are stored in the journal and never change.
const (
	MutationCreate   Mutation = 1
	MutationReplace  Mutation = 2
	MutationDrop     Mutation = 3
	MutationOptimize Mutation = 4
	MutationCompact  Mutation = 5
	MutationCleanup  Mutation = 6
	MutationCheck    Mutation = 7
)

// Lock is what a job keeps other jobs away from.
type Lock uint8

// The scopes of locks.
const (
	LockIndex        Lock = iota // one index, which the job must name
	LockIndexOrTable             // the index that the job names, else the whole table
	LockTable                    // every index and all data
	LockOwnKind                  // only jobs of the same kind on the table
)

// Kind is all that the master knows of one kind of job. docs/contributing/README.md says how to add one.
type Kind struct {
	Mutation Mutation
	Name     string
	Wire     int32 // its number in idl/shared.thrift
	Level    int32 // the feature level that brings it
	Lock     Lock
	// Idempotent jobs may be repeated or stopped at any time, so they need no proof of how they ended.
	Idempotent bool
	// ReadOnly jobs commit nothing, so no reader of the table can be harmed, and no metadata needs a refresh.
	ReadOnly bool
	// Builds says that the job has a column, and takes a build slot and a process of its own. The others are short jobs.
	Builds bool
	// LanceDB is the job type that LanceDB's clients are told.
	LanceDB string
	// Validate checks the arguments that only this kind takes; nil if there are none.
	Validate func(level int32, s Settings, spec Spec) *Refusal
}

// kinds are in the order of their numbers.
var kinds = []Kind{
	{Mutation: MutationCreate, Name: "CREATE", Wire: 1, Level: 1, Lock: LockIndex, Builds: true, LanceDB: "create_index", Validate: checkDefinition},
	{Mutation: MutationReplace, Name: "REPLACE", Wire: 2, Level: 1, Lock: LockIndex, Builds: true, LanceDB: "create_index", Validate: checkDefinition},
	{Mutation: MutationDrop, Name: "DROP", Wire: 3, Level: 1, Lock: LockIndex, LanceDB: "drop_index"},
	{Mutation: MutationOptimize, Name: "OPTIMIZE", Wire: 20001, Level: 1, Lock: LockIndexOrTable, Idempotent: true, LanceDB: "optimize_index"},
	{Mutation: MutationCompact, Name: "COMPACT", Wire: 20002, Level: 1, Lock: LockTable, Idempotent: true, LanceDB: "compaction"},
	{Mutation: MutationCleanup, Name: "CLEANUP", Wire: 20003, Level: 1, Lock: LockOwnKind, Idempotent: true, LanceDB: "version_cleanup", Validate: checkRetention},
	{Mutation: MutationCheck, Name: "CHECK", Wire: 20004, Level: 2, Lock: LockOwnKind, Idempotent: true, ReadOnly: true, LanceDB: "check_index"},
}

var mutationNames = func() map[Mutation]string {
	names := make(map[Mutation]string, len(kinds))
	for _, k := range kinds {
		names[k.Mutation] = k.Name
	}
	return names
}()

// Kinds returns all kinds of jobs. The caller must not change them.
func Kinds() []Kind { return kinds }

// KindNames lists the names for a message.
func KindNames() string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = k.Name
	}
	return strings.Join(names, ", ")
}

// Kind describes the mutation. That of an unknown one is zero.
func (m Mutation) Kind() Kind {
	for _, k := range kinds {
		if k.Mutation == m {
			return k
		}
	}
	return Kind{}
}

// MutationOnWire returns the mutation that has a number in idl/shared.thrift, or 0.
func MutationOnWire(number int64) Mutation {
	for _, k := range kinds {
		if int64(k.Wire) == number {
			return k.Mutation
		}
	}
	return 0
}

// String returns the name the contract uses.
func (m Mutation) String() string {
	if m.Valid() {
		return m.Kind().Name
	}
	return fmt.Sprintf("unknown(%d)", uint8(m))
}

// Valid reports whether m is a known kind.
func (m Mutation) Valid() bool { return m.Kind().Name != "" }

// Builds reports whether m builds an index. Only then a job has a column and a guard.
func (m Mutation) Builds() bool { return m.Kind().Builds }

// Upkeep reports whether m is idempotent, as all maintenance but builds is. Only our workers do such jobs.
func (m Mutation) Upkeep() bool { return m.Kind().Idempotent }

// NamesIndex reports whether a job of this kind can be about one index. One that only reads it needs no lock on it.
func (m Mutation) NamesIndex() bool { return m.Kind().Lock <= LockIndexOrTable || m.Kind().ReadOnly }

// ParseMutation reads the name that String returns.
func ParseMutation(name string) (Mutation, bool) { return parse(mutationNames, name) }

// Short reports whether the job's next or present attempt takes a worker's short slot, and not a build slot.
func (r *Record) Short() bool {
	if r.HoldsSlot() {
		return r.Dispatch.Settle || !r.Spec.Mutation.Builds()
	}
	return r.Settling != "" || !r.Spec.Mutation.Builds()
}
