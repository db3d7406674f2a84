package archtest

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

// source is one Go file as the import rules see it.
type source struct {
	dir     string // the package's directory, from the repository's root, with slashes
	name    string // the file's name
	imports []string
}

// within tells whether a directory is one of these folders of internal/, or is below one.
func within(dir string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		return dir == "internal/"+folder || strings.HasPrefix(dir, "internal/"+folder+"/")
	})
}

// floorOf returns the floor of a directory, or -1 if it has none. The programs are above all floors.
func floorOf(dir string) int {
	if strings.HasPrefix(dir, "cmd/") {
		return len(floors)
	}
	return slices.IndexFunc(floors, func(folders []string) bool { return within(dir, folders) })
}

// mayEnter tells whether the order of the rooms allows an import.
func mayEnter(dir, target string) bool {
	room := strings.TrimPrefix(dir, "internal/")
	folder, _, _ := strings.Cut(room, "/")
	allowed, isRoom := rooms[room]
	return !isRoom || !within(target, []string{folder}) || slices.Contains(allowed, strings.TrimPrefix(target, "internal/"))
}

// isAmong tells whether an import path is one of these, or is below one.
func isAmong(imported string, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(imported+"/", p+"/") })
}

// forTests tells whether only tests may use a package.
func forTests(dir string) bool {
	return within(dir, []string{"test"}) || strings.HasSuffix(dir, "test")
}

// checkImports finds forbidden imports.
func checkImports(s source) []string {
	const genGo = "gen-go"
	var faults []string
	refuse := func(format string, args ...any) {
		faults = append(faults, path.Join(s.dir, s.name)+": "+fmt.Sprintf(format, args...))
	}
	isTest := strings.HasSuffix(s.name, "_test.go") || forTests(s.dir)
	for _, imported := range s.imports {
		target, ours := strings.CutPrefix(imported, module+"/")
		switch {
		case !isTest && slices.Contains(systemAccess, imported) && slices.Contains(decoders, strings.TrimPrefix(s.dir, "internal/")):
			refuse("imports %s, but only decodes; let its caller pass it the bytes", imported)
		case !isTest && isAmong(imported, cloudSDKs) && !within(s.dir, []string{"objectstore"}):
			refuse("imports %s; only objectstore talks to the clouds", imported)
		case !ours || target == s.dir || strings.HasPrefix(s.dir, genGo) && strings.HasPrefix(target, genGo):
		case strings.HasPrefix(target, genGo):
			if !isTest && !within(s.dir, generated) {
				refuse("imports %s; only the boundary with backends speaks Thrift", target)
			}
		case floorOf(s.dir) < 0:
			refuse("stands on no floor; move it into a folder that archtest/table_test.go names")
		case isTest:
		case forTests(target):
			refuse("imports %s, which is only for tests", target)
		case floorOf(target) > floorOf(s.dir):
			refuse("imports %s, which is on a floor above", target)
		case !mayEnter(s.dir, target):
			refuse("imports %s, which comes after it in the order of their folder", target)
		}
	}
	return faults
}

func TestImportDirections(t *testing.T) {
	for _, p := range packages(t) {
		for _, s := range p.sources(t) {
			for _, fault := range checkImports(s) {
				t.Error(fault)
			}
		}
	}
}

func TestPackagesAreSmall(t *testing.T) {
	for _, p := range packages(t) {
		files := slices.DeleteFunc(p.sources(t), func(s source) bool { return strings.HasSuffix(s.name, "_test.go") })
		if len(files) > mostFiles {
			t.Errorf("%s has %d source files; split it", p.rel, len(files))
		}
	}
}

func TestPackageNames(t *testing.T) {
	for _, p := range packages(t) {
		if fault := checkName(p.rel, p.Name); fault != "" {
			t.Error(fault)
		}
	}
}

func checkName(dir, name string) string {
	for _, bad := range badNames {
		if name == bad || path.Base(dir) == bad {
			return fmt.Sprintf("package %s is called %s, which says nothing of what it is for", dir, bad)
		}
	}
	return ""
}

func TestCheckImports(t *testing.T) {
	tests := []struct{ name, file, imp, want string }{ // want is a part of the only fault; empty for none
		{"standard library", "internal/job/a.go", "time", ""},
		{"other module", "internal/job/a.go", module + "x/internal/app", ""},
		{"down", "internal/state/store/a.go", "internal/job", ""},
		{"beside", "internal/state/store/a.go", "internal/state/journal", ""},
		{"up", "internal/job/a.go", "internal/state/journal", "on a floor above"},
		{"a flow that prints", "internal/cli/flow/a.go", "internal/cli/output", "comes after it"},
		{"a store that knows tables", "internal/objectstore/a.go", "internal/lance", "on a floor above"},
		{"a search that forecasts", "internal/lance/discover/a.go", "internal/lance/liveness", "comes after it"},
		{"a forecast that searches", "internal/lance/liveness/a.go", "internal/lance/discover", ""},
		{"a decoder that reads", "internal/lance/a.go", "internal/objectstore", "only decodes"},
		{"a decoder that supervises", "internal/lance/planlog/a.go", "os/exec", "only decodes"},
		{"a cloud client elsewhere", "internal/lance/tablefs/a.go", "github.com/aws/aws-sdk-go-v2/service/s3", "only objectstore"},
		{"a test may", "internal/job/a_test.go", "internal/app", ""},
		{"for tests only", "internal/app/a.go", "internal/test/oracle", "only for tests"},
		{"a fake", "internal/cli/a.go", "internal/job/jobtest", "only for tests"},
		{"what is for tests may use it", "internal/test/faults/a.go", "internal/test/oracle", ""},
		{"the wire at the boundary", "internal/thrift/rpc/a.go", "gen-go/backend", ""},
		{"the wire elsewhere", "internal/leader/dispatch/a.go", "gen-go/backend", "only the boundary"},
		{"a program", "cmd/lancemaster/main.go", "internal/cli", ""},
		{"generated to generated", "gen-go/a/a.go", "gen-go/b", ""},
		{"generated to ours", "gen-go/a/a.go", "internal/job", "stands on no floor"},
		{"no floor", "internal/other/a.go", "internal/job", "stands on no floor"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			imp := tt.imp
			if strings.HasPrefix(imp, "internal/") || strings.HasPrefix(imp, "gen-go/") {
				imp = module + "/" + imp
			}
			wantFault(t, checkImports(source{dir: path.Dir(tt.file), name: path.Base(tt.file), imports: []string{imp}}), tt.want)
		})
	}
}

func TestCheckName(t *testing.T) {
	for dir, want := range map[string]bool{
		"internal/job":         true,
		"internal/util":        false,
		"internal/job/models":  false,
		"internal/commonplace": true,
	} {
		if got := checkName(dir, path.Base(dir)) == ""; got != want {
			t.Errorf("checkName(%q) accepts: %v, want %v", dir, got, want)
		}
	}
	if checkName("internal/fine", "helpers") == "" {
		t.Error("a package whose name differs from its directory's is not refused by its name")
	}
}
