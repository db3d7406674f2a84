package job

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// DeletionPause follows the return of an old journal, whose rules may lack protections that were acknowledged since. Those
// rules delete nothing until a person has confirmed them. The zero value holds nothing.
type DeletionPause struct {
	Since times.Millis `cbor:"1,keyasint" json:"since"`
	Cause string       `cbor:"2,keyasint" json:"cause"`
	// Changes counts those of rules and catalogs since. Each outdates all previews.
	Changes int64 `cbor:"3,keyasint,omitzero" json:"-"`
	// Found says that a mark in a table has begun it, which any writer of that table could have made, and not an operator.
	Found bool `cbor:"4,keyasint,omitzero" json:"-" level:"7"`
}

// Active reports whether deletions wait.
func (p DeletionPause) Active() bool { return p != DeletionPause{} }

// Preview identifies the rules and catalogs that a person is shown now.
func (p DeletionPause) Preview() string { return fmt.Sprintf("%x-%d", int64(p.Since), p.Changes) }

// Why says what waits, and how that ends.
func (p DeletionPause) Why() reason.Reason {
	return reason.DeletionsHeld.With("cleanups, erasures and unattended repairs wait, since the rules may be outdated: the journal was " + p.Cause)
}

// WhyOthersWait is Why for a command that asks for some deletions itself.
func (p DeletionPause) WhyOthersWait() reason.Reason {
	return reason.DeletionsHeld.With("only the deletions that this command asks for go on, since the stored rules may be outdated: the journal was " + p.Cause)
}

// Stops reports whether a new job must wait, unless a command has asked for it.
func (p DeletionPause) Stops(actor string, kind mutation.Kind, erase bool) bool {
	return p.Active() && MayBePaused(actor, kind, erase)
}

// MayBePaused reports whether a pause is about such a job. A person's repair relies on no rule.
func MayBePaused(actor string, kind mutation.Kind, erase bool) bool {
	return kind == mutation.Cleanup || erase || kind == mutation.Repair && actor == ActorSystem
}

// Destructive reports whether a job can take versions, rows or an index from its table.
func (s *Spec) Destructive() bool {
	switch s.Mutation {
	case mutation.Cleanup, mutation.Repair, mutation.Undo, mutation.Drop, mutation.Erase:
		return true
	default:
		autoCleanup := s.KeepSince != 0 || s.Mandate != nil && s.Mandate.AutoCleanup // any commit may set that off
		return s.Erase || autoCleanup && s.KeepSince != KeepAll
	}
}

// Check refuses a new job that must wait.
func (p DeletionPause) Check(actor string, spec Spec) *refuse.Refusal {
	if spec.Asked || !p.Stops(actor, spec.Mutation, spec.Erase) {
		return nil
	}
	why := p.Why()
	return refuse.New(refuse.CodeQuarantined, why.Detail, why.Step)
}

// PauseDeletions begins a DeletionHold. It is no part of Quarantine, which is journaled at the backup's feature level.
type PauseDeletions struct {
	Header `level:"6"`
	Cause  string `cbor:"3,keyasint"`
	// InTerm says that the leader has found out by itself. What commands have asked of this leader then goes on.
	InTerm bool `cbor:"4,keyasint,omitzero" level:"7"`
}

// Name is the journal's name of the command.
func (PauseDeletions) Name() string { return "HOLD_DELETIONS" }

// ConfirmRules ends a DeletionHold. The marks that tables have now then begin no other.
type ConfirmRules struct {
	Header  `level:"6"`
	Preview string `cbor:"3,keyasint"` // that the person has seen
}

// Name is the journal's name of the command.
func (ConfirmRules) Name() string { return "CONFIRM_RULES" }
