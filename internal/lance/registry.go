package lance

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/datafile"
)

const (
	registryFlags = "lance.namespace.manifest.reader_feature_flags"
	escapedIDs    = 1 // the only flag so far: % and $ in a name are percent-encoded
)

// Registry is a version of the small table of strings in which a directory namespace registers its tables.
type Registry struct {
	manifest fields
	o        outliner
	ids      map[string]int32 // of the columns
}

// DecodeRegistry decodes the manifest of one. With an error, it has what was decoded until then.
func DecodeRegistry(ctx context.Context, object Object) (*Registry, error) {
	t := &Registry{manifest: fields{}, ids: map[string]int32{}}
	_, message, err := openManifest(ctx, object)
	if err != nil {
		return t, err
	}
	return t, message.walk(func(field int32) bool { return field <= 19 }, func(field int32, v value) error {
		v.bytes = slices.Clone(v.bytes)
		t.manifest[field] = append(t.manifest[field], v)
		return nil
	})
}

// Stamp tells apart versions of the same number, by the time of their commits.
func (t *Registry) Stamp() string { return t.manifest.text(7) }

// Each visits the tables and namespaces that are registered.
func (t *Registry) Each(read ReadFile, visit func(name, kind, location string)) error {
	flags := 0
	for _, pair := range t.manifest[19] {
		if f := t.o.fields(pair); f.text(1) == registryFlags {
			var err error
			if flags, err = strconv.Atoi(f.text(2)); err != nil || flags&^escapedIDs != 0 {
				return fmt.Errorf("it needs the features %s of a newer Lance", safetext.ShortQuote(f.text(2)))
			}
		}
	}
	if t.manifest.number(9)&(1<<FragmentTree) != 0 {
		return errors.New("it uses fragment trees")
	}
	for _, v := range t.manifest[1] {
		if f := t.o.fields(v); signed(f.number(4)) < 0 {
			t.ids[f.text(2)], _ = f.last(3).int32() // 0 if it is left out
		}
	}
	for _, fragment := range t.manifest[2] {
		rows, err := t.rows(read, t.o.fields(fragment), "object_id", "object_type", "location")
		if err != nil {
			return err
		}
		for _, row := range rows {
			id := strings.ReplaceAll(row[0], "$", "/")
			if flags&escapedIDs != 0 {
				id = uri.UnescapePath(id)
			}
			visit(id, row[1], row[2])
		}
	}
	return t.o.err
}

// rows returns some columns of a fragment's rows that are not deleted.
func (t *Registry) rows(read ReadFile, fragment fields, names ...string) ([][]string, error) {
	columns := make([][]string, len(names))
	for _, v := range fragment[2] {
		file := t.o.fields(v)
		data, err := read(DataDir+file.text(1), signed(file.number(6)))
		if err != nil {
			return nil, err
		}
		ids, _ := file.last(2).int32s(nil, math.MaxInt16) // without them, the columns are missing below
		positions, _ := file.last(3).int32s(nil, math.MaxInt16)
		for i, name := range names {
			id, known := t.ids[name]
			if at := slices.Index(ids, id); known && at >= 0 && at < len(positions) {
				if columns[i], err = datafile.Strings(data, int(positions[at])); err != nil {
					return nil, fmt.Errorf("column %s of %s: %w", name, safetext.ShortQuote(file.text(1)), err)
				}
			}
		}
	}
	rows := make([][]string, len(columns[0]))
	for i, column := range columns {
		if uint64(len(column)) != fragment.number(4) {
			return nil, fmt.Errorf("a fragment of %d rows has %d values of %s", fragment.number(4), len(column), names[i])
		}
		for row, text := range column {
			rows[row] = append(rows[row], text)
		}
	}
	return t.undeleted(read, fragment, rows)
}

func (t *Registry) undeleted(read ReadFile, fragment fields, rows [][]string) ([][]string, error) {
	if fragment[3] == nil {
		return rows, nil
	}
	deletion := t.o.fields(fragment.last(3))
	name, data := deletionFile(fragment, deletion), deletion.last(inlineDeletions).bytes
	if data == nil {
		var err error
		if data, err = read(name, 0); err != nil {
			return nil, err
		}
	}
	deleted, err := datafile.Deleted(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var left [][]string
	for i, row := range rows {
		if !deleted.ContainsInt(i) {
			left = append(left, row)
		}
	}
	return left, nil
}
