package lance

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// Registries are read as pylance reads them, in a folder and in a bucket. One that cannot be read is named.
func TestRegistries(t *testing.T) {
	folder, s := t.TempDir(), newStore(t)
	var want map[string]map[string]string
	if err := json.Unmarshal(pylance.Run(t, "testdata/registries.py", folder), &want); err != nil || len(want) != 3 {
		t.Fatal(want, err)
	}
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, e fs.DirEntry, err error) error {
		if data, err := os.ReadFile(filepath.Join(folder, name)); err == nil {
			s.put(name, data)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	trusting := Effort{Trust: func(string) bool { return true }}
	for version, rows := range want {
		for _, root := range []string{"file://" + folder + "/" + version, "s3://lake/" + version} {
			found, err := new(Reader).List(t.Context(), root, root+"/shop", s.options(), trusting)
			got := map[string]string{}
			for _, table := range found {
				name := strings.TrimSuffix(strings.TrimPrefix(table.Alias, root+"/shop/"), Suffix)
				got["shop$"+uri.UnescapePath(name)] = uri.UnescapePath(strings.TrimPrefix(table.Locator, root+"/"))
			}
			if err != nil || !maps.Equal(got, rows) {
				t.Errorf("%s has %v, and for pylance %v: %v", root, got, rows, err)
			}
		}
	}

	root := "file://" + folder + "/2.2"
	files, _ := filepath.Glob(folder + "/2.2/__manifest/data/*")
	for _, path := range append(files, folder+"/2.2/0123abcd_shop$t0/_versions/1.manifest", folder+"/2.2/plain.lance/_versions/1.manifest") {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil || os.WriteFile(path, file(one(), nil), 0o644) != nil {
			t.Fatal(path, err)
		}
	}
	found, err := new(Reader).List(t.Context(), root, root, nil, Thorough())
	if CodeOf(err) != Unsupported || len(found) != 2 || !strings.Contains(found[0].Aside.Line(), "its namespace cannot be read") || found[1].Aside.Code != "" || found[1].Doubt == "" {
		t.Errorf("beside a damaged registry there are %+v: %v", found, err)
	}
	_, err = new(Reader).Resolve(t.Context(), root, root+"/shop/t0.lance", nil)
	wantCode(t, err, Unsupported, "__manifest", "column object_id")
	if table, err := new(Reader).Resolve(t.Context(), root, root+"/plain.lance", nil); err != nil || table.Locator != found[1].Locator || table.Doubt == "" {
		t.Errorf("a plain table beside it is %+v: %v", table, err)
	}
}

// Whichever feature a table needs of its readers: if pylance opens it, so does the master.
func TestFeaturesThatPylanceReads(t *testing.T) {
	folder := t.TempDir()
	manifest, version := fixtureManifest(t, "typed.lance")
	position, err := parseFooter(manifest[len(manifest)-footerLen:])
	if err != nil {
		t.Fatal(err)
	}
	const bits = 24
	for bit := range bits {
		message := msg(manifest[position+4:len(manifest)-footerLen:len(manifest)-footerLen]).num(9, 1<<bit).num(10, 1<<bit)
		changed := string(manifest[:position]) + string(framed(message)) + string(manifest[len(manifest)-footerLen:])
		path := filepath.Join(folder, fmt.Sprint(bit), versionsDir, V2.manifest(version))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil || os.WriteFile(path, []byte(changed), 0o644) != nil {
			t.Fatal(path, err)
		}
	}
	opened := strings.Fields(string(pylance.Run(t, "-c", `
import os, sys, lance
for bit in os.listdir(sys.argv[1]):
    try:
        lance.dataset(f"{sys.argv[1]}/{bit}")
        print(bit)
    except (OSError, ValueError, NotImplementedError):
        pass
`, folder)))
	if len(opened) < 8 || len(opened) == bits {
		t.Fatalf("pylance opens tables with the bits %v", opened)
	}
	for _, bit := range opened {
		if _, err := read(t.Context(), "file://"+folder+"/"+bit); err != nil {
			t.Error(err)
		}
	}
}
