package lance

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Definition is what a build needs to make an index again. The partitions are left out, since they follow from the rows.
type Definition struct {
	Type indextype.Type
	Set  []string // sorted pairs such as metric=cosine; nil: there are none, or they are not known
}

// Define adds to what is known of an index. Parameters that are known already stay.
func (d *Dataset) Define(index string, def Definition) {
	if d.Definitions[index].Set != nil || def.Type == OtherIndex && def.Set == nil {
		return
	}
	if d.Definitions == nil {
		d.Definitions = map[string]Definition{}
	}
	d.Definitions[index] = def
}

// Parameters reads those of a Definition from an index's details. Details that cannot be decoded say nothing.
func Parameters(x Index, details []byte) (set []string) {
	var o outliner
	f := o.fields(value{bytes: details})
	number := func(name string, n uint64) {
		if n > 0 {
			set = append(set, fmt.Sprintf("%s=%d", name, n))
		}
	}
	switch {
	case x.Metric != "":
		set = append(set, "metric="+string(x.Metric))
		graph := o.fields(f.last(3))
		number("m", graph.number(1))
		number("ef_construction", graph.number(2))
		number("num_bits", uint64(x.NumBits))
		number("num_sub_vectors", uint64(x.NumSubVectors))
	case x.Type == indextype.Inverted && f.text(1) != "":
		const unlimited = 65536
		set = append(set, "base_tokenizer="+safetext.ShortEscape(f.text(1)), "language="+safetext.ShortEscape(strings.Trim(f.text(2), `"`)))
		number("max_token_length", cmp.Or(f.number(4), unlimited))
		for field, name := range map[int32]string{3: "with_position", 5: "lower_case", 6: "stem", 7: "remove_stop_words", 8: "ascii_folding"} {
			set = append(set, fmt.Sprintf("%s=%t", name, f.number(field) != 0))
		}
		set = append(set, tokenizerOptions(&o, f)...)
	case x.Type == indextype.JSON && f.text(1) != "":
		set = append(set, "path="+safetext.ShortEscape(f.text(1)))
	case x.Type == indextype.MinHash:
		number("num_hashes", f.number(1))
		number("num_bands", f.number(2))
		number("shingle_size", f.number(3))
		if name := o.fields(f.last(4)).text(1); name != "" {
			set = append(set, "base_tokenizer="+safetext.ShortEscape(name))
		}
	}
	if o.err != nil {
		return nil
	}
	slices.Sort(set)
	return set
}

// tokenizerOptions reads those that only the tokenizer of a full-text index heeds.
func tokenizerOptions(o *outliner, f fields) (set []string) {
	switch f.text(1) {
	case "ngram":
		set = append(set, fmt.Sprint("min_ngram_length=", f.number(9)), fmt.Sprint("max_ngram_length=", f.number(10)),
			fmt.Sprint("prefix_only=", f.number(11) != 0))
	case "code":
		code := o.fields(f.last(13))
		for field, name := range map[int32]string{1: "split_identifiers", 2: "split_on_numerics", 3: "preserve_original", 4: "index_operators"} {
			set = append(set, fmt.Sprintf("%s=%t", name, code.number(field) != 0))
		}
	}
	return set
}

// DecodeMetadata decodes a JSON value of a Lance file's metadata, if there is one.
func DecodeMetadata(ctx context.Context, file Object, key string, into any) error {
	text, err := fileMetadata(ctx, file, key)
	_ = json.Unmarshal(text, into) // then the file tells nothing
	if errors.Is(err, errOtherFormat) {
		return nil
	}
	return err
}

var errOtherFormat = errors.New("it is no Lance file of format 2")

// fileMetadata returns a value of the metadata of a Lance file's schema, which is in its first global buffer.
func fileMetadata(ctx context.Context, file Object, key string) ([]byte, error) {
	const footer, mostSchema = 40, 1 << 20
	read := func(at, length uint64) ([]byte, error) {
		if size := uint64(max(file.Size(), 0)); length > mostSchema || at > size || length > size-at {
			return nil, errOtherFormat
		}
		b := make([]byte, length)
		return b, file.ReadRange(ctx, b, signed(at))
	}
	b, err := read(uint64(max(file.Size()-footer, 0)), footer)
	if err == nil && string(b[footer-len(Magic):]) != Magic {
		err = errOtherFormat
	}
	if err == nil {
		b, err = read(binary.LittleEndian.Uint64(b[16:]), 16)
	}
	if err == nil {
		b, err = read(binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]))
	}
	if err != nil {
		return nil, err
	}
	var o outliner
	for _, pair := range o.fields(o.fields(value{bytes: b}).last(1))[5] {
		if f := o.fields(pair); f.text(1) == key {
			return f.last(2).bytes, nil
		}
	}
	return nil, nil
}
