package lance_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func TestParseManifestName(t *testing.T) {
	for _, c := range []struct {
		name    string
		version int64 // 0: no manifest's name; -1: refused
		scheme  lance.NamingScheme
	}{
		{"1.manifest", 1, lance.V1},
		{"42.manifest", 42, lance.V1},
		{"9223372036854775807.manifest", 1<<63 - 1, lance.V1},
		{"18446744073709551614.manifest", 1, lance.V2},
		{"18446744073709551572.manifest", 43, lance.V2},
		{"09223372036854775808.manifest", 1<<63 - 1, lance.V2}, // the largest version there can be
		{"09223372036854775807.manifest", -1, lance.V2},        // 2^63
		{"9223372036854775808.manifest", -1, lance.V1},         // 2^63
		{"0.manifest", -1, lance.V1},
		{"18446744073709551615.manifest", -1, lance.V2}, // version 0
		{"18446744073709551616.manifest", -1, lance.V2}, // 2^64
		{"99999999999999999999.manifest", -1, lance.V2},
		{"00000000000000000001.manifest", -1, lance.V2},
		{"123456789012345678901.manifest", -1, lance.V1},
		{name: "d12345.manifest"}, {name: "d9223372036854775809.manifest"},
		{name: "latest_version_hint.json"}, {name: ".manifest"}, {name: "1.manifest.tmp"}, {name: "1.manifest#2"},
		{name: ".tmp_1.manifest"}, {name: "1.manifest-7e3c"}, {name: "-1.manifest"}, {name: "+1.manifest"},
		{name: "1e3.manifest"}, {name: "１.manifest"}, {name: "1.MANIFEST"}, {name: "1"}, {name: ""},
	} {
		m, ok, err := lance.ParseManifestName(c.name)
		switch {
		case c.version == 0:
			if ok || err != nil {
				t.Errorf("%q passes for a manifest: %+v, %v", c.name, m, err)
			}
		case c.version < 0:
			lancetest.WantCode(t, err, lance.ManifestDamaged, c.name)
		case !ok || err != nil || m.Version != c.version || m.Scheme != c.scheme:
			t.Errorf("%q: got %+v, %v, %v; want version %d, %v", c.name, m, ok, err, c.version, c.scheme)
		}
	}
}

func TestManifestNames(t *testing.T) {
	for _, scheme := range []lance.NamingScheme{lance.V1, lance.V2} {
		for _, version := range []int64{1, 2, 1 << 40} {
			if m, ok, err := lance.ParseManifestName(scheme.Manifest(version)); !ok || err != nil || m.Version != version || m.Scheme != scheme {
				t.Errorf("%v version %d has the name %s, which reads %+v", scheme, version, scheme.Manifest(version), m)
			}
		}
	}
}
