package archtest

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/long"
)

const remedyPath = module + "/internal/job/remedy"

// TestStepsAreAssignedWhole guards remedy.Step, whose fields say the same twice: a change to one leaves the others stale.
func TestStepsAreAssignedWhole(t *testing.T) {
	long.Test(t)
	fset := token.NewFileSet()
	packages := list(t, "-export", "-deps", "./cmd/...")
	exports := map[string]string{}
	for _, p := range packages {
		exports[p.ImportPath] = p.Export
	}
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })

	for _, p := range packages {
		if !strings.HasPrefix(p.ImportPath, module+"/") || p.ImportPath == remedyPath {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		for _, fault := range checkSteps(fset, imports, p.ImportPath, files) {
			t.Error(fault)
		}
	}
}

// checkSteps finds assignments to a field of a remedy.Step, also through the types that embed it.
func checkSteps(fset *token.FileSet, imports types.Importer, path string, files []*ast.File) []string {
	var assigned []*ast.Ident
	for _, file := range files {
		for node := range ast.Preorder(file) {
			if statement, ok := node.(*ast.AssignStmt); ok {
				assigned = append(assigned, stepFields(statement.Lhs)...)
			}
		}
	}
	if len(assigned) == 0 {
		return nil
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	if _, err := (&types.Config{Importer: imports}).Check(path, fset, files, info); err != nil {
		return []string{err.Error()}
	}
	var faults []string
	for _, field := range assigned {
		if info.Uses[field].Pkg().Path() == remedyPath {
			faults = append(faults, fmt.Sprintf("%s: assigns to %s of a remedy.Step; assign a whole Step", fset.Position(field.Pos()), field.Name))
		}
	}
	return faults
}

// stepFields returns the selected fields that are named like those of a remedy.Step.
func stepFields(targets []ast.Expr) []*ast.Ident {
	var fields []*ast.Ident
	for _, target := range targets {
		if selector, ok := target.(*ast.SelectorExpr); ok && slices.Contains([]string{"Next", "Action", "Command"}, selector.Sel.Name) {
			fields = append(fields, selector.Sel)
		}
	}
	return fields
}

func TestCheckSteps(t *testing.T) {
	const declarations = "package p\ntype Step struct{ Next string }\ntype problem struct{ Step }\n"
	for _, c := range []struct{ path, body, want string }{
		{remedyPath, `p.Next += "x"`, "assigns to Next"},
		{remedyPath, `p.Step = Step{}`, ""},
		{"other", `p.Next = "x"`, ""},
	} {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "p.go", declarations+"func f(p *problem) { "+c.body+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		wantFault(t, checkSteps(fset, nil, c.path, []*ast.File{file}), c.want)
	}
}
