package lance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Version is a manifest as a cleanup reads it. Its fragments stay encoded, since it repeats nearly all of its predecessor's.
// It has no Refs.
type Version struct {
	Outline
	Fragments         [][]byte // for DecodeFragment; they are part of the manifest's content
	InlineTransaction []byte   // likewise; older writers have only the file
}

// shape gives the wire types of a message's known fields. A damaged manifest may still parse, and then names other files than
// it did. Lance refuses such a manifest if a field is missing or has the wrong type, so a cleanup must not trust it either.
type shape map[int32]fieldShape

type fieldShape struct {
	required bool
	below    uint64 // the bound of an enum; 0: none
	typ      protowire.Type
	isText   bool
	isList   bool  // of numbers, packed or not
	message  shape // if that is checked, too
}

var (
	aNumber = fieldShape{typ: protowire.VarintType}
	aBlob   = fieldShape{typ: protowire.BytesType}
	aText   = fieldShape{typ: protowire.BytesType, isText: true}
	aList   = fieldShape{isList: true}

	// The numbers are those of the fields in Lance's table.proto.
	externalShape = aMessage(shape{1: aText, 2: aNumber, 3: aNumber})
	dataFileShape = aMessage(shape{1: required(aText), 2: aList, 3: aList, 4: aNumber, 5: aNumber, 6: aNumber, 7: aNumber})
	fragmentShape = shape{
		1: aNumber, 2: dataFileShape, 4: aNumber, 5: aBlob, 6: externalShape, 7: aBlob, 8: externalShape, 9: aBlob, 10: externalShape,
		3:  aMessage(shape{1: {typ: protowire.VarintType, below: 2}, 2: aNumber, 3: aNumber, 4: aNumber, 5: aText, 7: aNumber}),
		11: aMessage(shape{1: required(dataFileShape)}),
	}
	manifestShape = shape{
		1: aBlob, 2: aBlob, 3: aNumber, 4: aNumber, 5: aBlob, 6: aNumber, 8: aText, 9: aNumber, 10: aNumber, 11: aNumber,
		12: aText, 14: aNumber, 16: aBlob, 18: aBlob, 19: aBlob, 20: aText, 21: aNumber, 23: aNumber,
		7:  aMessage(shape{1: aNumber, 2: aNumber}),
		13: aMessage(shape{1: aText, 2: aText}),
		15: aMessage(shape{1: aText, 2: aText}),
	}
	indexesShape = shape{1: aMessage(shape{1: required(aMessage(shape{1: required(aBlob)})), 2: aList, 3: aText, 4: aNumber, 5: aBlob, 6: aBlob})}
)

func aMessage(s shape) fieldShape { return fieldShape{typ: protowire.BytesType, message: s} }

func required(f fieldShape) fieldShape {
	f.required = true
	return f
}

func (s shape) check(message []byte) error {
	var present uint64 // a bit for each of the first fields
	err := walkMessage(message, func(field int32, v value) error {
		if field < 64 && len(v.bytes) > 0 {
			present |= 1 << field
		}
		return s.checkField(field, v)
	})
	for field, want := range s {
		if err == nil && want.required && present&(1<<field) == 0 {
			return fmt.Errorf("field %d is missing", field)
		}
	}
	return err
}

func (s shape) checkField(field int32, v value) error {
	want, known := s[field]
	switch {
	case !known:
		return nil
	case want.isList:
		_, err := v.int32s(nil, MaxMessage)
		return err
	case v.typ != want.typ:
		return fmt.Errorf("field %d has wire type %d", field, v.typ)
	case want.below > 0 && v.number >= want.below:
		return fmt.Errorf("field %d has the unknown value %d", field, v.number)
	case want.isText && !utf8.Valid(v.bytes):
		return fmt.Errorf("field %d is not valid UTF-8", field)
	case want.message != nil:
		return want.message.check(v.bytes)
	}
	return nil
}

// HasFooter reports whether the content of a file ends as that of a manifest does.
func HasFooter(content []byte) bool {
	return len(content) >= footerLen && bytes.HasSuffix(content, []byte(Magic))
}

// DecodeVersion decodes the content of a manifest. Its error has the code TooNew if it is not known which files the version
// needs, and any other error means damage.
func DecodeVersion(ctx context.Context, content []byte, path string) (*Version, error) {
	const fragment, version, indexes, readerFlags, writerFlags, dataFormat, inline, tree, inlineSince15 = 2, 3, 6, 9, 10, 15, 21, 22, 23
	file := inMemory(content)
	_, message, err := openManifest(ctx, file)
	if err != nil {
		return nil, err
	}
	o := &outliner{Outline: Outline{Path: path, Bases: map[uint64]Base{}, Metadata: map[string]string{}}}
	var v Version
	last := fields{}
	err = walkMessage(content[message.at:message.end], func(field int32, f value) error {
		if field == fragment && f.typ == protowire.BytesType {
			v.Fragments = append(v.Fragments, f.bytes)
			return nil
		}
		if !o.field(field, f) {
			last[field] = []value{f}
		}
		return errors.Join(manifestShape.checkField(field, f), o.err)
	})
	o.Version = signed(last.number(version))
	o.ManagedBlobs = last.number(readerFlags)&(1<<managedBlobs) != 0
	o.unknownFlags = (last.number(readerFlags) | last.number(writerFlags)) &^ readers.AcceptedFlags()
	switch {
	case o.unknownFlags != 0:
		return nil, o.Novelty()
	case err != nil:
		return nil, err
	case last[tree] != nil:
		return nil, tooNew("its fragments outside of "+safetext.ShortEscape(path), o.Writer)
	}
	if err := o.checkStable(o.fields(last.last(dataFormat)).text(2), v.Fragments); err != nil {
		return nil, err
	}
	section := func(field int32) ([]byte, error) {
		if last[field] == nil {
			return nil, nil
		}
		s, err := openSection(ctx, file, signed(last.number(field)), message.end)
		if err != nil {
			return nil, err
		}
		return content[s.at:s.end], nil
	}
	segments, err := section(indexes)
	if err == nil {
		err = o.segments(segments)
	}
	if err != nil {
		return nil, InPart("the index section", err)
	}
	for _, field := range []int32{inline, inlineSince15} {
		if transaction, _ := section(field); len(transaction) > 0 { // the file stands in for a damaged one
			v.InlineTransaction = transaction
		}
	}
	v.Outline = o.Outline
	return &v, o.err
}

// segments takes in the index section of a manifest.
func (o *outliner) segments(section []byte) error {
	if err := indexesShape.check(section); err != nil {
		return err
	}
	for _, v := range o.fields(value{bytes: section})[1] {
		if _, err := uuid(o.flat(v)[1], ""); err != nil {
			return err
		}
		o.Segments = append(o.Segments, o.segment(v))
	}
	return o.err
}

// checkStable refuses a file format that each release of Lance changes, if a later release than the workers' has written it.
func (o *outliner) checkStable(format string, fragments [][]byte) error {
	const files, major, minor = 2, 4, 5
	if o.Writer <= readers.CurrentLance {
		return nil
	}
	formats := map[string]bool{format: true}
	for _, fragment := range fragments {
		for _, file := range o.fields(value{bytes: fragment})[files] {
			f := o.flat(file)
			formats[fmt.Sprintf("%d.%d", f.number(major), f.number(minor))] = true
		}
	}
	for format := range formats {
		if readers.IsUnstable(format) {
			return tooNew("the unstable file format "+format+" of a later release in "+safetext.ShortEscape(o.Path), o.Writer)
		}
	}
	return nil
}

// DecodeFragment returns the id of a fragment, and its files in whichever base.
func DecodeFragment(encoded []byte) (id uint64, files []Ref, err error) {
	if err := fragmentShape.check(encoded); err != nil {
		return 0, nil, InPart("a fragment", err)
	}
	var o outliner
	o.fragment(value{bytes: encoded})
	f := o.flat(value{bytes: encoded})
	return f.number(1), o.Refs, o.err
}
