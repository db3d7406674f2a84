//go:build nextlevel

package job

// The highest level of this build is that of no release. It has one new field and one new command, which is what
// upgrades are tested with.

// later has the fields that the next feature level adds.
type later struct {
	Version string `cbor:"100,keyasint,omitzero" level:"next"` // of the leader's build
}

// Annotate adds an operator's note to a job's history.
type Annotate struct {
	Header `level:"next"`
	Job    ID     `cbor:"3,keyasint"`
	Note   string `cbor:"4,keyasint"`
}

// Name is the journal's name of the command.
func (Annotate) Name() string { return "ANNOTATE" }

// EventAnnotated is the event of Annotate.
const EventAnnotated EventKind = "ANNOTATED"
