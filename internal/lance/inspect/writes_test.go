package inspect

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
)

// writtenFiles returns the files of a history with all that Writes must tell apart. The manifests hold the position of their
// transaction in the field inline; with 0, as older writers have it, that is only in its own file.
func writtenFiles(inline protowire.Number) map[string][]byte {
	const theirs, ours = "ec29f218-1194-4c26-a1db-4901cdcfda94", "ec29f218-1194-5c26-a1db-4901cdcfda94"
	deletes := func(filter string) lancetest.Msg {
		return lancetest.Msg{}.Raw(lance.OpDelete, lancetest.Msg{}.Text(3, filter))
	}
	updates := func(listed ...byte) lancetest.Msg {
		return lancetest.Msg{}.Raw(lance.OpUpdate, lancetest.Msg{}.Raw(6, listed))
	}
	files := map[string][]byte{}
	for i, c := range []struct {
		second, id  string // the second column, and the id of the transaction
		transaction lancetest.Msg
	}{
		{"old", theirs, deletes("id = 'before the overwrite'")},
		{"Path", theirs, lancetest.Msg{}.Raw(lance.OpOverwrite, nil)},
		{"Path", theirs, deletes("id > 'secret' AND dropped = 1")},
		{"Path", theirs, lancetest.Msg{}.Raw(lance.OpOverwrite, nil)}, // with the same columns
		{"Path", theirs, deletes("path = 'secret' OR path = 'other'")},
		{"Path", theirs, deletes(`Path = Utf8("secret")`)},
		{"Path", ours, deletes("id = 'repaired'")},
		{"Path", theirs, deletes("false").Raw(4, lancetest.Msg{}.Text(1, "lancemaster").Text(2, "barrier"))},
		{"Path", theirs, lancetest.Msg{}.Raw(lance.OpUpdate, nil)},
		{"Path", theirs, updates(0, 1)},
		{"Path", theirs, updates(1)}, // by update()
		{"Path", theirs, deletes("id = 'cut'")[:9]},
		{"Path", theirs, nil}, // lost
	} {
		version := uint64(i + 1)
		name := fmt.Sprintf("%d-%s.txn", i, c.id)
		manifest := lancetest.Msg{}.Raw(1, lancetest.Column(0, "id", "string")).Raw(1, lancetest.Column(1, c.second, "string")).Num(3, version).Text(12, name)
		var content []byte
		if inline != 0 && c.transaction != nil {
			content = lancetest.Framed(c.transaction)
			manifest = manifest.Num(inline, 0)
		} else if c.transaction != nil {
			files[lance.TransactionsDir+name] = c.transaction
		}
		end := lancetest.Footer(uint64(len(content)), 0, 2, "LANC")
		files[lance.VersionsDir+"/"+lancetest.V2Name(version)] = append(append(content, lancetest.Framed(manifest)...), end...)
	}
	return files
}

func TestWritesAreThoseOfTheApplication(t *testing.T) {
	d := &lance.Dataset{
		Fields:  []lance.Field{lancetest.Top(0, "id", "string"), lancetest.Top(1, "Path", "string")},
		Indexes: []lance.Index{{Type: indextype.BTree, FieldIDs: []int32{0}}, {Type: indextype.Inverted, FieldIDs: []int32{1}}},
	}
	want := Writes{Deletes: 3, Upserts: 2, KeyIndexed: true, Conditions: []DeleteCondition{
		{Condition: predicate.Condition{Column: "Path", Operator: predicate.Equals}, Deletes: 2},
		{Condition: predicate.Condition{Column: "id", Operator: predicate.Range}, Deletes: 1, Indexed: true},
	}}
	for _, inline := range []protowire.Number{0, 21, 23} {
		bucket := s3test.NewServer(t)
		disk := t.TempDir()
		for path, content := range writtenFiles(inline) {
			bucket.Put("t.lance/"+path, content)
			path = filepath.Join(disk, path)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		for _, locator := range []string{"file://" + disk, "s3://lake/t.lance"} {
			got, err := new(Reader).Writes(t.Context(), locator, bucket.Options(), d)

			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s, with field %d: got %+v, %v", locator, inline, got, err)
			}
		}
	}
}
