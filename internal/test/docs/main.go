// Command docs runs the examples of the documentation exactly as they stand there, and compares what they print with what
// the pages show. Its tests check the links.
//
//	go run ./internal/test/docs [-rewrite] [-tmp DIR] [PAGE...]
//
// It runs in the root of the repository, after make build, and takes all pages if none is named. The blocks fenced as
// ```sh or ```python are run in order, all of a page in one shell, which stops at the first command that fails. Two
// comments, each on a line of its own, change that:
//
//	<!-- example -->           the next block is only shown
//	<!-- stage: NAME ARGS -->  sets up what the page takes for granted, with a function of stages.sh
//
// A block fenced as ```text right behind one that was run is its output, standard error included. It is compared line by
// line, in any order, since which master leads is not up to the page. Words with a digit in them (times, numbers,
// versions) and their units, a lone dash, and names of callers count as equal. A line of three dots stands for lines that
// are not shown. With -rewrite the outputs are written into the page instead, but for those with dots.
//
// A page may leave no process behind but those of its stages; those that it does leave are ended. Its TMPDIR is a folder
// that is removed with all that is in it; with -tmp it is one that the caller has made and removes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

func main() {
	rewrite := flag.Bool("rewrite", false, "write what the commands print into the pages")
	tmp := flag.String("tmp", "", "the TMPDIR of the commands, instead of one that is removed")
	flag.Parse()
	pages := flag.Args()
	if len(pages) == 0 {
		var err error
		if pages, err = allPages(os.DirFS(".")); err != nil {
			fmt.Fprintln(os.Stderr, "docs:", err)
			os.Exit(1)
		}
	}
	failed := false
	for _, page := range pages {
		if err := runPage(page, *tmp, *rewrite); err != nil {
			fmt.Fprintf(os.Stderr, "docs: %s: %v\n", page, err)
			failed = true
		}
	}
	if failed {
		os.Exit(1)
	}
}

func runPage(page, tmp string, rewrite bool) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	blocks, examples, err := parse(lines)
	if err != nil {
		return err
	}
	if len(blocks) == 0 {
		return nil
	}
	outputs, runErr := run(page, tmp, blocks)
	var faults []error
	for n, output := range slices.Backward(outputs) { // from the end, so that line numbers stay right
		b := blocks[n]
		if b.from == 0 {
			continue
		}
		want := lines[b.from:b.to]
		different := compare(want, output)
		switch {
		case different == nil:
		case rewrite && !slices.Contains(want, dots):
			lines = slices.Replace(lines, b.from, b.to, output...)
		default:
			faults = append(faults, fmt.Errorf("line %d: %w", b.from+1, different))
		}
	}
	if err := errors.Join(append(faults, runErr)...); err != nil {
		return err
	}
	if rewrite {
		if err := os.WriteFile(page, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil { //nolint:gosec // a page of the repository is for all to read
			return err
		}
	}
	fmt.Printf("docs: %s: %d blocks of commands ran, %d are only examples\n", page, len(blocks), examples)
	return nil
}
