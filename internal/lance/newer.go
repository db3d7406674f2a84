package lance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Novelty is what a table has that the workers' pylance lacks. The zero value says that there is nothing.
type Novelty struct {
	reason.Reason
	// OnlyIndex says that pylance works with the table, and ignores one of its indexes.
	OnlyIndex bool
}

// Allows reports whether a kind of job may run all the same. A commit beside an ignored index can make searches fail. A
// cleanup keeps the folder of each segment without reading it, and a repair may have to replace just that index.
func (n Novelty) Allows(m mutation.Kind) bool {
	return n.Code == "" || n.OnlyIndex && (m == mutation.Cleanup || m.OnDamage())
}

// Novelty returns what keeps workers from the table. The engine's safety/formats.py is the guard behind it.
func (d *Dataset) Novelty() Novelty {
	if unknown := (d.ReaderFlags | d.WriterFlags) &^ readers.AcceptedFlags(); unknown != 0 {
		return Novelty{Reason: reason.LanceTooNew.With(lacks(flagNames(unknown), d.Writer))}
	}
	if d.newDataFormat != "" {
		return Novelty{Reason: reason.LanceTooNew.With(lacks("the file format "+safetext.ShortEscape(d.newDataFormat), d.Writer))}
	}
	if why := d.unstableReason(); why.Code != "" {
		return Novelty{Reason: why}
	}
	for _, x := range d.Indexes {
		if what := x.novelty(); what != "" {
			why := reason.LanceTooNew.With(lacks(fmt.Sprintf("index %s in %s", safetext.ShortEscape(x.Name), what), d.Writer) + "; only cleanups go on")
			return Novelty{Reason: why.Then(remedy.Do(why.Next + ", or drop that index with the application")), OnlyIndex: true}
		}
	}
	return Novelty{}
}

// unstableReason refuses an unstable file format from another release than the workers'. Each may misread the other's files.
func (d *Dataset) unstableReason() reason.Reason {
	what := "the unstable file format " + d.unstableFormat
	switch {
	case d.unstableFormat == "" || d.Writer == 0 || d.Writer == readers.CurrentLance:
		return reason.Reason{}
	case d.Writer > readers.CurrentLance:
		return reason.LanceTooNew.With(lacks(what+" of a later release", d.Writer))
	}
	why := reason.ReaderTooOld.Withf("the table has %s, which differs between its application's Lance %s and lancemaster's %s",
		what, d.Writer.Number(), readers.CurrentLance.Number())
	return why.Then(remedy.Do("copy its rows into a table with a stable format"))
}

// novelty names the format of a segment that pylance ignores.
func (x Index) novelty() string {
	if x.TypeURL == "" || x.Name == ReuseIndex || x.Name == memWALIndex { // pylance has readers of their own for those
		return ""
	}
	newest, known := readers.NewestIndex(x.details())
	switch {
	case !known:
		return "the format " + safetext.ShortEscape(x.details())
	case x.FormatVersion > newest:
		return fmt.Sprintf("version %d of its format", x.FormatVersion)
	case slices.ContainsFunc(x.FieldIDs, func(id int32) bool { return id < 0 }):
		return "a format with reserved columns"
	}
	return ""
}

func lacks(what string, writer readers.LanceVersion) string {
	table := "the table"
	if writer.IsNewer() {
		table += ", written by Lance " + writer.Number() + ","
	}
	return fmt.Sprintf("%s has %s, which lancemaster's Lance %s cannot maintain", table, what, readers.CurrentLance.Number())
}

// flagNames spells feature flags by the numbers of their bits.
func flagNames(flags uint64) string {
	var bits []string
	for bit := range 64 {
		if flags&(1<<bit) != 0 {
			bits = append(bits, strconv.Itoa(bit))
		}
	}
	return "feature flag " + strings.Join(bits, ", ")
}

// tooNew is the error for a manifest that only a newer Lance can read.
func tooNew(what string, writer readers.LanceVersion) error {
	return &Error{Code: TooNew, Reason: lacks(what, writer)}
}

// Novelty returns an error if it is not known which files a version needs.
func (o *Outline) Novelty() error {
	if o.unknownFlags == 0 {
		return nil
	}
	return tooNew(flagNames(o.unknownFlags)+" in "+safetext.ShortEscape(o.Path), o.Writer)
}

// NoveltyOf returns the verdict on a table that did not open, or the zero value if the error has another cause.
func NoveltyOf(err error) Novelty {
	if e, ok := errors.AsType[*Error](err); ok && e.Code == TooNew {
		return Novelty{Reason: reason.LanceTooNew.With(e.Reason)}
	}
	return Novelty{}
}

// unlessNewer returns the error of decoding a manifest, unless a newer Lance has announced that it means something else.
func unlessNewer(ctx context.Context, object Object, err error) error {
	_, message, unopened := openManifest(ctx, object)
	if unopened != nil {
		return err
	}
	var flags uint64
	var writer readers.LanceVersion
	unwalked := message.walk(func(field int32) bool { return field == 13 }, func(field int32, v value) error {
		switch field {
		case 9:
			flags = v.number
		case 13:
			writer = writerOf(v)
		}
		return nil
	})
	if unwalked != nil || flags&^understood == 0 || !writer.IsNewer() {
		return err
	}
	return tooNew(flagNames(flags&^understood), writer)
}

// writerOf reads the message WriterVersion. Of another library than Lance, nothing is known.
func writerOf(v value) (writer readers.LanceVersion) {
	f := new(outliner).flat(v)
	if writer.UnmarshalText([]byte(f.text(1)+"-"+f.text(2))) != nil {
		return 0
	}
	return writer
}

// noteDataFormat takes in a version of the file format that the table uses.
func (d *Dataset) noteDataFormat(version string) {
	if version != "" && !readers.AcceptsData(version) {
		d.newDataFormat = version
	}
	if readers.IsUnstable(version) {
		d.unstableFormat = version
	}
}

// noteFileFormats reads the version of each data file, for a table that mixes them.
func (d *Dataset) noteFileFormats(ctx context.Context, object Object) error {
	const fragments, files, major, minor = 2, 2, 4, 5
	_, message, err := openManifest(ctx, object)
	if err != nil {
		return err
	}
	var o outliner
	return message.walk(func(field int32) bool { return field == fragments }, func(field int32, v value) error {
		if field != fragments {
			return nil
		}
		for _, file := range o.fields(v)[files] {
			if f := o.fields(file); f.number(major) >= 2 { // older numbers are no versions of the format
				d.noteDataFormat(fmt.Sprintf("%d.%d", f.number(major), f.number(minor)))
			}
		}
		return o.err
	})
}
