package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	fence      = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan   = regexp.MustCompile("`[^`]*`")
	heading    = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInSlug  = regexp.MustCompile(`[^\pL\pN _-]`)
	link       = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pageInCode = regexp.MustCompile(`\bdocs/[\w/-]+\.(?:md|json)(?:#[\w-]+)?`)

	// What a page can name, and the pattern that defines it in some file of the repository.
	names = []struct{ used, defined *regexp.Regexp }{
		{regexp.MustCompile("`((?:Test|Benchmark)[A-Z]\\w+)`"), regexp.MustCompile(`(?m)^func (\w+)\(`)},
		{regexp.MustCompile("(?m)(?:`|^)make ([a-z][a-z0-9-]+)(?:`|$| +[A-Z]+=| +#)"), regexp.MustCompile(`(?m)^([a-z][a-z0-9-]+):`)},
	}
	sourcePath = regexp.MustCompile("`((?:internal|deploy|idl|cmd|testdata|\\.ci|\\.make|\\.github)/[\\w./-]+)`")
	// A link to a file of source code, whose text is a call such as `run()`.
	functionLink = regexp.MustCompile("\\[`(\\w+)\\(\\)`\\]\\(([^)]+\\.(?:go|py))\\)")
)

// folders are those of the repository. Others may be anything, such as a virtual environment.
var folders = []string{".ci", ".github", ".make", "cmd", "deploy", "docs", "gen-go", "idl", "internal", "testdata"}

// sources reads the text files of a tree, without the pinned output of earlier releases.
func sources(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && !slices.Contains(folders, strings.Split(name, "/")[0]), name == "internal/test/release/testdata":
			return fs.SkipDir
		case !entry.Type().IsRegular(), name == "internal/test/docs/links_test.go":
			return nil
		}
		content, err := fs.ReadFile(tree, name)
		if !slices.Contains(content, 0) {
			files[name] = string(content)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// anchors are those that GitHub gives to the headings of a page.
func anchors(page string) (found []string) {
	seen := map[string]int{}
	for _, m := range heading.FindAllStringSubmatch(fence.ReplaceAllString(page, ""), -1) {
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		if seen[slug]++; seen[slug] > 1 {
			slug += "-" + strconv.Itoa(seen[slug]-1)
		}
		found = append(found, slug)
	}
	return found
}

// targets returns what a file points to in the repository, as paths from its root.
func targets(name, content string) []string {
	found := pageInCode.FindAllString(content, -1)
	if path.Ext(name) != ".md" {
		return found
	}
	for _, m := range sourcePath.FindAllStringSubmatch(content, -1) {
		found = append(found, path.Clean(m[1]))
	}
	prose := codeSpan.ReplaceAllString(fence.ReplaceAllString(content, ""), "")
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
		switch {
		case strings.HasPrefix(m[1], "#"):
			found = append(found, name+m[1])
		case !strings.Contains(m[1], "://"):
			found = append(found, path.Join(path.Dir(name), m[1]))
		}
	}
	return found
}

// broken finds links, paths and names that lead nowhere, and pages to which no other file leads.
func broken(t *testing.T, tree fs.FS) (faults []string) {
	t.Helper()
	files, linked := sources(t, tree), map[string]bool{}
	for name, content := range files {
		for _, target := range targets(name, content) {
			file, anchor, _ := strings.Cut(target, "#")
			linked[file] = linked[file] || file != name
			if _, err := fs.Stat(tree, file); err != nil || anchor != "" && !slices.Contains(anchors(files[file]), anchor) {
				faults = append(faults, name+": there is no "+target)
			}
		}
	}
	pages, err := allPages(tree)
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range names {
		defined := map[string]bool{}
		for name, content := range files {
			if name == "Makefile" || path.Ext(name) == ".mk" || strings.HasSuffix(name, "_test.go") {
				for _, m := range kind.defined.FindAllStringSubmatch(content, -1) {
					defined[m[1]] = true
				}
			}
		}
		for _, page := range pages {
			for _, m := range kind.used.FindAllStringSubmatch(files[page], -1) {
				if !defined[m[1]] {
					faults = append(faults, page+": there is no "+strings.Trim(m[0], "`"))
				}
			}
		}
	}
	for _, page := range pages {
		for _, m := range functionLink.FindAllStringSubmatch(files[page], -1) {
			file := path.Join(path.Dir(page), m[2])
			if !regexp.MustCompile(`(?m)^(?:func|def) (?:\(.*?\) )?` + m[1] + `\(`).MatchString(files[file]) {
				faults = append(faults, page+": there is no "+m[1]+"() in "+file)
			}
		}
	}
	for _, page := range pages[1:] {
		if !linked[page] {
			faults = append(faults, page+": nothing links to it")
		}
	}
	slices.Sort(faults)
	return slices.Compact(faults)
}

func TestNoLinkIsBroken(t *testing.T) {
	for _, fault := range broken(t, os.DirFS("../../..")) {
		t.Error(fault)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	tree := fstest.MapFS{}
	for name, content := range map[string]string{
		"README.md": "[ok](docs/a.md#set-up-the-worker) [ok](docs/a.md#twice-1) [ok](https://example.org/x) `[code](no.md)`\n" +
			"[bad](docs/a.md#comment) [bad](docs/b.md) `internal/gone.go` `make test` `make gone` `TestHere` `TestGone`",
		"docs/a.md":      "# Set up the `worker`!\n## Twice\n## Twice\n```sh\n# comment\n```\n[ok](#twice) [ok](../Makefile) [bad](#thrice)",
		"docs/orphan.md": "# Self\n[ok](#self) [`TestHere()`](../a_test.go) [`gone()`](../a_test.go)",
		"venv/METADATA":  "[other](docs/Other.md)",
		"Makefile":       "test: build\n",
		"a_test.go":      "// See docs/a.md#twice and docs/a.md#once.\nfunc TestHere(t *testing.T) {}",
	} {
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	want := []string{
		"README.md: there is no TestGone", "README.md: there is no docs/a.md#comment", "README.md: there is no docs/b.md",
		"README.md: there is no internal/gone.go", "README.md: there is no make gone", "a_test.go: there is no docs/a.md#once",
		"docs/a.md: there is no docs/a.md#thrice", "docs/orphan.md: nothing links to it", "docs/orphan.md: there is no gone() in a_test.go",
	}
	if got := broken(t, tree); !slices.Equal(got, want) {
		t.Errorf("found\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
