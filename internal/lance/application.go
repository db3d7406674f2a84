package lance

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// Application returns the one that the table's columns show, or the zero value.
func (d *Dataset) Application() application.Application {
	columns := 0
	for _, f := range d.Fields {
		if f.ParentID == TopLevel {
			columns++
		}
	}
	return application.Recognize(columns, func(path string) bool {
		name := path[strings.LastIndexByte(path, '.')+1:]
		if !slices.ContainsFunc(d.Fields, func(f Field) bool { return f.Name == name }) {
			return false // most are missing, and Column would word an error for each
		}
		if name == path {
			return slices.ContainsFunc(d.Fields, func(f Field) bool { return f.Name == name && f.ParentID == TopLevel })
		}
		column, err := d.Column(path)
		return err == nil && column.Path == path
	})
}

// Features returns what the manifest shows of the table and its application, for the findings on older readers.
func (d *Dataset) Features() readers.Features {
	have := readers.TableFeatures(d.ReaderFlags)
	if d.Application().MayBoundDistances() {
		have = append(have, readers.DistanceRanges)
	}
	return have
}
