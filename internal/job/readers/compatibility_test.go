package readers_test

import (
	"os"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// The findings of one pylance say nothing of what another writes.
func TestThePinnedPylanceIsMeasured(t *testing.T) {
	if measured := readers.Measured().Pylance; measured != readers.Pylance {
		t.Errorf("the pin is pylance %s, and the findings are those of %s; run make repin", readers.Pylance, measured)
	}
}

func TestEachMeasuredReleaseCanBeNamed(t *testing.T) {
	var previous readers.LanceVersion
	for _, r := range readers.Measured().Releases {
		for _, name := range []string{"lancedb-" + r.LanceDB, "node-" + r.Node, "vectordb-" + r.Node, "@lancedb/lancedb@" + r.Node} {
			if strings.TrimRight(name, "-@") != name { // no release for that language has this Lance
				continue
			}
			var named readers.LanceVersion
			if err := named.UnmarshalText([]byte(name)); err != nil || named != r.Lance.Version() || named <= previous {
				t.Errorf("%s is %s, after %s: %v", name, named, previous, err)
			}
		}
		previous = r.Lance.Version()
	}
	if previous != readers.CurrentLance {
		t.Errorf("the newest release has %s, and workers write with %s; run make repin LANCEDB_PYTHON=RELEASE", previous, readers.CurrentLance)
	}
	for _, f := range readers.Measured().Findings {
		if f.Type != "" && !f.Type.Valid() {
			t.Errorf("%+v names no index type", f)
		}
	}
}

// A type without measurements would pass as harmless to every reader.
func TestEachIndexTypeIsMeasured(t *testing.T) {
	for _, r := range readers.Measured().Releases {
		if r.LanceDB == "" {
			continue
		}
		results, err := os.ReadFile("../../test/compatibility/measured/lancedb-" + r.LanceDB + ".json")
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range indextype.All() {
			if !strings.Contains(string(results), `"`+string(d.Name)+" ") {
				t.Errorf("%s is not measured with lancedb %s; add it to internal/test/compatibility/cases.py", d.Name, r.LanceDB)
			}
		}
	}
}
