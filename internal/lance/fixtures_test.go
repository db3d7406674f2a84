package lance_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func TestFixtures(t *testing.T) {
	for _, name := range lancetest.DatasetNames {
		t.Run(name, func(t *testing.T) {
			got, want := openFixture(t, name), lancetest.FixtureTable[name]
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		})
	}
}

func TestFieldByID(t *testing.T) {
	d := openFixture(t, "typed.lance")
	if f, ok := d.FieldByID(13); !ok || f.Name != "userId" || f.TopLevel() {
		t.Errorf("field 13 is %+v, %v", f, ok)
	}
	if f, ok := d.FieldByID(15); ok {
		t.Errorf("field 15 is %+v, want none", f)
	}
}

func BenchmarkOpen(b *testing.B) {
	for _, name := range lancetest.DatasetNames {
		b.Run(name, func(b *testing.B) {
			locator := lancetest.FixtureLocator(b, name)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := read(b.Context(), locator); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	// A dataset with many fragments: its manifest is walked, not held.
	b.Run("32 MiB of fragments", func(b *testing.B) {
		m := lancetest.OneColumn()
		for range 32 << 10 {
			m = m.Raw(2, lancetest.Msg{}.Num(4, 1000).Raw(2, make([]byte, 1000)))
		}
		source := lancetest.OneVersion(1, lancetest.File(m, nil))
		b.SetBytes(int64(len(m)))
		b.ReportAllocs()
		for b.Loop() {
			if _, err := inspect.OpenSource(b.Context(), source, false); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// Whichever feature a table needs of its readers: if pylance opens it, so does the master.
func TestFeaturesThatPylanceReads(t *testing.T) {
	folder := t.TempDir()
	manifest, version := fixtureManifest(t, "typed.lance")
	position, err := lance.ParseFooter(manifest[len(manifest)-lance.FooterLen:])
	if err != nil {
		t.Fatal(err)
	}
	const bits = 24
	for bit := range bits {
		message := lancetest.Msg(manifest[position+4:len(manifest)-lance.FooterLen:len(manifest)-lance.FooterLen]).Num(9, 1<<bit).Num(10, 1<<bit)
		changed := string(manifest[:position]) + string(lancetest.Framed(message)) + string(manifest[len(manifest)-lance.FooterLen:])
		path := filepath.Join(folder, fmt.Sprint(bit), lance.VersionsDir, lance.V2.Manifest(version))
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
