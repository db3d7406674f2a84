package lance_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func TestFilesOfOtherProgramsAmongTheManifests(t *testing.T) {
	const v1, v2 = "2.manifest", "18446744073709551613.manifest"
	for _, c := range []struct {
		newest, other   string
		current, before bool // it is damage for the current Lance, and for one before 6
	}{
		{v2, "18446744073709551613.sync-conflict-20270105-120000-ABCDEFG.manifest", true, true},
		{v1, "2.sync-conflict-20270105-120000-ABCDEFG.manifest", true, true},
		{v2, "18446744073709551613 (conflicted copy 2027-01-05 120000).manifest", true, true},
		{v1, "2 (1).manifest", true, true},
		{v1, "2-LAPTOP.manifest", true, true},
		{v2, "._" + v2, false, true},
		{v1, "desktop.ini", false, true},
		{v1, "._" + v1, false, false},
		{v2, "desktop.ini", false, false},
		{v2, ".DS_Store", false, false},
		{v2, ".syncthing." + v2 + ".tmp", false, false},
		{v2, "@eaDir/" + v2 + "@SynoEAStream", false, false},
		{v2, "d9223372036854775809.manifest", false, false},
		{v2, "retired.18446744073709551614", false, false},
		{v1, "3.manifest-7e3c", false, false},
	} {
		var listed lance.LatestVersion
		for _, name := range []string{c.other, c.newest} {
			if err := listed.Add(name); err != nil {
				t.Fatal(err)
			}
		}
		if newest, _, err := listed.Result(); err != nil || newest.Version != 2 {
			t.Fatalf("beside %s, the newest manifest is %+v, %v", c.other, newest, err)
		}
		for writer, damaged := range map[readers.LanceVersion]bool{readers.CurrentLance: c.current, readers.Lance(3, 0): c.before} {
			err := listed.CheckStrays(writer)
			if damaged != (err != nil) || damaged && (lance.CodeOf(err) != lance.ManifestDamaged || !strings.Contains(err.Error(), c.other)) {
				t.Errorf("%s beside %s, with %s: got %v", c.other, c.newest, writer, err)
			}
		}
	}
}

func TestATableWithOnlyAConflictCopyIsNotMissing(t *testing.T) {
	var listed lance.LatestVersion
	if err := listed.Add("1.conflict1.manifest"); err != nil {
		t.Fatal(err)
	}
	_, _, err := listed.Result()
	lancetest.WantCode(t, err, lance.ManifestDamaged, "1.conflict1.manifest")
}

func TestWhichFilesAreCopiesOfManifests(t *testing.T) {
	for path, want := range map[string]bool{
		"_versions/2 (1).manifest": true, "_versions/2.manifest.conflict1": true, "tree/a/b/_versions/2.manifest~HEAD": true,
		"_versions/2.manifest": false, "_versions/d2.manifest": false, "_versions/2.manifest#1": false, "_versions/2.manifest-7e3c": false,
		"_versions/._2.manifest": false, "_latest.manifest": false, "_lancemaster/repairs/1/2.manifest.damaged": false,
	} {
		if lance.IsManifestCopy(path) != want {
			t.Errorf("IsManifestCopy(%q) is not %t", path, want)
		}
	}
}
