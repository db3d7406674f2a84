package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

const example = "<!-- example -->"

var stage = regexp.MustCompile(`^<!-- stage: (.+) -->$`)

// allPages lists the README and the pages below docs/.
func allPages(tree fs.FS) ([]string, error) {
	pages := []string{"README.md"}
	err := fs.WalkDir(tree, "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" {
			pages = append(pages, name)
		}
		return err
	})
	return pages, err
}

// block is one run of commands, and where the page shows its output: the lines [from, to), from 0 if it
// does not.
type block struct {
	line     int
	commands []string
	from, to int
}

// parse finds the blocks that are run, and counts those that are only shown.
func parse(lines []string) (blocks []block, examples int, err error) {
	last, follows := "", false // the last line with text; whether it closed a block that runs
	for n := 0; n < len(lines); n++ {
		line := strings.TrimSpace(lines[n])
		if line == "" {
			continue
		}
		language, fenced := strings.CutPrefix(line, "```")
		if !fenced {
			if m := stage.FindStringSubmatch(line); m != nil {
				blocks = append(blocks, block{line: n + 1, commands: []string{"stage_" + m[1]}})
			}
			last, follows = line, false
			continue
		}
		length := slices.IndexFunc(lines[n+1:], func(l string) bool { return strings.TrimSpace(l) == "```" })
		if length < 0 {
			return nil, 0, fmt.Errorf("line %d: the block is not closed", n+1)
		}
		end := n + 1 + length
		if language == "text" && follows {
			blocks[len(blocks)-1].from, blocks[len(blocks)-1].to = n+1, end
		}
		commands, err := script(language, lines[n:end])
		follows = commands != nil && last != example
		switch {
		case err != nil:
			return nil, 0, fmt.Errorf("line %d: %w", n+1, err)
		case follows:
			blocks = append(blocks, block{line: n + 1, commands: commands})
		case commands != nil:
			examples++
		}
		n, last = end, "```"
	}
	return blocks, examples, nil
}

// script returns the commands that run a block, which begins with its fence; none for a language that is not run.
func script(language string, fenced []string) ([]string, error) {
	indent, _, _ := strings.Cut(fenced[0], "```")
	var code []string
	for _, line := range fenced[1:] {
		code = append(code, strings.TrimPrefix(line, indent))
	}
	switch language {
	case "sh":
		if slices.ContainsFunc(code, func(line string) bool { return strings.HasPrefix(line, "$ ") }) {
			return nil, errors.New("a command begins with a prompt; write it alone")
		}
		return code, nil
	case "python":
		return slices.Concat([]string{"python3 - <<'END_OF_BLOCK'"}, code, []string{"END_OF_BLOCK"}), nil
	case "bash", "shell", "console", "py":
		return nil, fmt.Errorf("a block of %s would not be run; fence it as sh or python", language)
	}
	return nil, nil
}
