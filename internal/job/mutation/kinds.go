// Package mutation is the table of the kinds of jobs: what each locks, and what it may do to a table.
package mutation

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/enum"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Kind names a kind of job.
type Kind uint8

// The numbers are stored in the journal and never change.
const (
	Create   Kind = 1
	Replace  Kind = 2
	Drop     Kind = 3
	Optimize Kind = 4
	Compact  Kind = 5
	Cleanup  Kind = 6
	Check    Kind = 7
	Verify   Kind = 8
	Repair   Kind = 9
	Undo     Kind = 10
	Erase    Kind = 11
	Pin      Kind = 12
	Unpin    Kind = 13
	Find     Kind = 14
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

// Def is all that the master knows of one kind of job. docs/contributing/README.md says how to add one.
type Def struct {
	Mutation Kind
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
}

// defs are in the order of their numbers.
var defs = []Def{
	{Mutation: Create, Name: "CREATE", Wire: 1, Level: 1, Lock: LockIndex, Builds: true, LanceDB: "create_index"},
	{Mutation: Replace, Name: "REPLACE", Wire: 2, Level: 1, Lock: LockIndex, Builds: true, LanceDB: "create_index"},
	{Mutation: Drop, Name: "DROP", Wire: 3, Level: 1, Lock: LockIndex, LanceDB: "drop_index"},
	{Mutation: Optimize, Name: "OPTIMIZE", Wire: 20001, Level: 1, Lock: LockIndexOrTable, Idempotent: true, LanceDB: "optimize_index"},
	{Mutation: Compact, Name: "COMPACT", Wire: 20002, Level: 1, Lock: LockTable, Idempotent: true, LanceDB: "compaction"},
	{Mutation: Cleanup, Name: "CLEANUP", Wire: 20003, Level: 1, Lock: LockOwnKind, Idempotent: true, LanceDB: "version_cleanup"},
	{Mutation: Check, Name: "CHECK", Wire: 20004, Level: 2, Lock: LockOwnKind, Idempotent: true, ReadOnly: true, LanceDB: "check_index"},
	{Mutation: Verify, Name: "VERIFY", Wire: 20005, Level: 3, Lock: LockOwnKind, Idempotent: true, ReadOnly: true, LanceDB: "verify"},
	{Mutation: Repair, Name: "REPAIR", Wire: 20006, Level: 3, Lock: LockTable, Idempotent: true, LanceDB: "repair"},
	{Mutation: Undo, Name: "UNDO", Wire: 20007, Level: 3, Lock: LockTable, Idempotent: true, LanceDB: "undo"},
	{Mutation: Erase, Name: "ERASE", Wire: 20008, Level: 9, Lock: LockTable, Idempotent: true, LanceDB: "erase"},
	{Mutation: Pin, Name: "PIN", Wire: 20009, Level: 9, Lock: LockOwnKind, Idempotent: true, LanceDB: "pin"},
	{Mutation: Unpin, Name: "UNPIN", Wire: 20010, Level: 9, Lock: LockOwnKind, Idempotent: true, LanceDB: "unpin"},
	{Mutation: Find, Name: "FIND", Wire: 20011, Level: 9, Lock: LockOwnKind, Idempotent: true, ReadOnly: true, LanceDB: "find"},
}

var kindNames = func() map[Kind]string {
	names := make(map[Kind]string, len(defs))
	for _, k := range defs {
		names[k.Mutation] = k.Name
	}
	return names
}()

// All returns all kinds of jobs. The caller must not change them.
func All() []Def { return defs }

// Names lists the names for a message.
func Names() string {
	names := make([]string, len(defs))
	for i, k := range defs {
		names[i] = k.Name
	}
	return strings.Join(names, ", ")
}

// Def describes the mutation. That of an unknown one is zero.
func (m Kind) Def() Def {
	for _, k := range defs {
		if k.Mutation == m {
			return k
		}
	}
	return Def{}
}

// OnWire returns the mutation that has a number in idl/shared.thrift, or 0.
func OnWire(number int64) Kind {
	for _, k := range defs {
		if int64(k.Wire) == number {
			return k.Mutation
		}
	}
	return 0
}

// String returns the name the contract uses.
func (m Kind) String() string {
	if m.Valid() {
		return m.Def().Name
	}
	return fmt.Sprintf("unknown(%d)", uint8(m))
}

// Valid reports whether m is a known kind.
func (m Kind) Valid() bool { return m.Def().Name != "" }

// Builds reports whether m builds an index. Only then a job has a column and a guard.
func (m Kind) Builds() bool { return m.Def().Builds }

// Short reports whether m takes a short slot and a warm process. A repair and an erasure may build indexes.
func (m Kind) Short() bool { return !m.Builds() && m != Repair && m != Erase }

// ChoosesRows reports whether m has a filter. Only the leader that has admitted the job knows that.
func (m Kind) ChoosesRows() bool { return m == Find || m == Erase }

// OnDamage reports whether m works on a table that does not open.
func (m Kind) OnDamage() bool { return m == Verify || m == Repair || m == Undo }

// Upkeep reports whether m is idempotent, as all maintenance but builds is. Only our workers do such jobs.
func (m Kind) Upkeep() bool { return m.Def().Idempotent }

// NamesIndex reports whether a job of this kind can be about one index. One that only reads it needs no lock on it.
func (m Kind) NamesIndex() bool { return m.Def().Lock <= LockIndexOrTable || m == Check }

// Parse reads the name that String returns.
func Parse(name string) (Kind, bool) { return enum.Parse(kindNames, name) }

// MarshalText writes the name.
func (m Kind) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads a name.
func (m *Kind) UnmarshalText(text []byte) error { return enum.Unmarshal(m, kindNames, text) }

// CheckLevel refuses a kind of job that not all masters know yet.
func CheckLevel(level int32, m Kind) *refuse.Refusal {
	if need := m.Def().Level; need > max(level, 1) {
		return refuse.AboveLevel(m.String(), need, level)
	}
	return nil
}
