// Package pin describes what can be asked of a pin: a Lance tag that keeps one version of a table until it expires.
package pin

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Longest bounds how long a pin is asked for at a time. A plain tag keeps a version for ever.
const Longest = times.Duration(3650 * times.Day)

// Request says what is to be done to a pin.
type Request struct {
	Name    string         `cbor:"1,keyasint,omitzero" json:"name,omitzero" doc:"that of its tag; UNPIN without one only removes the lapsed pins"`
	For     times.Duration `cbor:"2,keyasint,omitzero" json:"for,omitzero" doc:"PIN: keep the version at least so long from now, such as 90d"`
	Version int64          `cbor:"3,keyasint,omitzero" json:"version,omitzero" doc:"PIN: the version; default: that of the pin if it exists, else the newest"`
	Tag     string         `cbor:"4,keyasint,omitzero" json:"tag,omitzero" doc:"PIN: in place of version, that of a tag or of another pin"`
	Extend  bool           `cbor:"5,keyasint,omitzero" json:"extend,omitzero" doc:"PIN: the pin must exist, and may have lapsed"`

	AcceptClientBugs bool `cbor:"6,keyasint,omitzero" json:"accept_client_bugs,omitzero" doc:"PIN: also if the application's optimize() fails on an old tag"`
	Force            bool `cbor:"7,keyasint,omitzero" json:"force,omitzero" doc:"UNPIN: also if a clone or a branch needs the version"`
}

// Changes reports whether a kind of job is about pins. It commits no version.
func Changes(kind mutation.Kind) bool { return kind == mutation.Pin || kind == mutation.Unpin }

// CheckJob refuses a request that does not fit its kind of job.
func (r Request) CheckJob(kind mutation.Kind) *refuse.Refusal {
	switch {
	case kind == mutation.Pin && r.For == 0:
		return refuse.With(refuse.CodeInvalid, "PIN needs a pin with a name and a duration", `send "pin": {"name": "run-42", "for": "90d"}`)
	case kind == mutation.Pin && r.Force:
		return refuse.Invalid("force goes with UNPIN only")
	case kind == mutation.Pin:
		return r.Check()
	case r == Request{}:
		return nil
	case kind != mutation.Unpin:
		return refuse.Invalid("pin goes with PIN and UNPIN only")
	case r != Request{Name: r.Name, Force: r.Force}:
		return refuse.Invalid("UNPIN takes only the name of a pin, and force")
	}
	return CheckName(r.Name)
}

// Check refuses a request to take or extend a pin that is malformed.
func (r Request) Check() *refuse.Refusal {
	var ofTag *refuse.Refusal
	if r.Tag != "" {
		ofTag = CheckName(r.Tag)
	}
	switch {
	case r.For != 0 && (time.Duration(r.For) < time.Second || r.For > Longest):
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("a pin lasts from 1s to %s, not %s", Longest.InDays(), r.For.InDays()),
			"choose another duration, or create a plain tag to keep the version for ever")
	case r.Version < 0:
		return refuse.Invalid("the version is %d; versions begin at 1", r.Version)
	case r.Version != 0 && r.Tag != "":
		return refuse.With(refuse.CodeInvalid, "the pin names both a version and a tag", "leave out one of them")
	}
	return cmp.Or(CheckName(r.Name), ofTag)
}

// validName is narrower than what Lance takes, since its own list of tags fails on a name that is not ASCII.
var validName = regexp.MustCompile(`^\w([\w.-]{0,126}[\w-])?$`)

// CheckName refuses a name that a tag cannot have.
func CheckName(name string) *refuse.Refusal {
	if validName.MatchString(name) && !strings.Contains(name, "..") && !strings.HasSuffix(name, ".lock") {
		return nil
	}
	return refuse.With(refuse.CodeInvalid, safetext.ShortQuote(name)+" cannot be the name of a pin's tag",
		"use up to 128 ASCII letters, digits and underscores, with dashes and single dots between them, as in run-42")
}
