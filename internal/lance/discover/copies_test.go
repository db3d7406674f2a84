package discover

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

func TestFindCopy(t *testing.T) {
	var files []string
	for table := range strings.FieldsSeq("db/t db/a/t db/b/t db/c/u backup/t backup/a/t backup/u") {
		files = append(files, table+".lance/_versions/1.manifest")
	}
	root := makeTree(t, files...)
	for _, c := range []struct{ table, backup, want string }{
		{"/db/t.lance", "/backup", "/backup/t.lance"},
		{"/db/a/t.lance", "/backup", "/backup/a/t.lance"},
		{"/db/a/t.lance", "/backup/a", "/backup/a/t.lance"},
		{"/db/c/u.lance", "/backup", "/backup/u.lance"},
		{"/db/b/t.lance", "/backup", ""}, // backup/t is of db/t
		{"/db/t.lance", "/backup/u.lance", "/backup/u.lance"},
		{"/db/t.lance", "/mistyped", "/mistyped"},
	} {
		got, err := NewFinder(new(inspect.Reader)).FindCopy(t.Context(), root+"/db", root+c.table, root+c.backup, nil)
		if err != nil || strings.TrimPrefix(got, root) != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
