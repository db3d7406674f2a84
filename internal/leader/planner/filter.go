package planner

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// FilterColumn returns the stored spelling of a column by which queries can filter.
func FilterColumn(d *lance.Dataset, path string) (string, *refuse.Refusal) {
	column, err := d.Column(path)
	if err == nil && filterable(column) {
		return column.Path, nil
	}
	var why string
	if problem, ok := errors.AsType[*lance.Error](err); ok && problem.Code != lance.ColumnMissing {
		why = problem.Reason
	} else if err != nil {
		why = fmt.Sprintf("the table has no column %+q to filter by", safetext.Clipped(path))
	} else {
		why = fmt.Sprintf("column %+q holds neither single values nor lists of labels to filter by", safetext.Clipped(column.Path))
	}
	return "", refuse.With(refuse.CodeColumn, why, filterChoices(d))
}

func filterable(column lance.Column) bool {
	if strings.HasPrefix(column.LogicalType, "dict:") { // no contract describes it, but it compares like its values
		return true
	}
	contract, err := lance.SchemaContract(column)
	return err == nil && contract.Fields[0].Column(column.Path, 0).Filterable()
}

// filterChoices says which columns there are to filter by.
func filterChoices(d *lance.Dataset) string {
	const shown = 20
	var names []string
	for _, f := range d.Fields {
		if len(names) == shown {
			names = append(names, "...")
			break
		}
		if column, err := d.Column(d.PathOf(f.ID)); err == nil && column.ID == f.ID && filterable(column) {
			names = append(names, safetext.Printable(column.Path))
		}
	}
	if len(names) == 0 {
		return "leave the filter out: the table has no such column"
	}
	return "choose one of " + strings.Join(names, ", ")
}

// usableFilters returns the filter columns that a table has, and why it lacks the others. An index is built and checked
// without those: a rule may be for tables that differ, and a column may have been dropped.
func usableFilters(d *lance.Dataset, columns []string) (usable, ignored []string) {
	for _, asked := range columns {
		if path, refusal := FilterColumn(d, asked); refusal != nil {
			ignored = append(ignored, refusal.Message)
		} else if !slices.Contains(usable, path) {
			usable = append(usable, path)
		}
	}
	return usable, ignored
}

// filtersOf returns the filter columns of an index from the first list that has any: the rule's, a person's, the application's.
func filtersOf(d *lance.Dataset, lists ...[]string) []string {
	for _, columns := range lists {
		if usable, _ := usableFilters(d, columns); len(usable) > 0 {
			return usable
		}
	}
	return nil
}

// ignoredFilters says which filter columns of an index its table lacks, or nothing.
func ignoredFilters(d *lance.Dataset, columns []string) string {
	_, ignored := usableFilters(d, slices.Compact(slices.Sorted(slices.Values(columns))))
	if len(ignored) == 0 {
		return ""
	}
	return strings.Join(ignored, ", and ") + ", so the index is built and measured without that"
}

// IgnoredFilters says which filter columns of a rule a table lacks, and which it has; or nothing.
func IgnoredFilters(d *lance.Dataset, r *rule.Rule) reason.Reason {
	var columns []string
	for _, x := range r.Indexes {
		if hasVectors(d, x.Column) {
			columns = append(columns, x.Filters...)
		}
	}
	if ignored := ignoredFilters(d, columns); ignored != "" {
		return reason.FilterIgnored.With(ignored).Then(remedy.Do("give the rule another --filter, or --filter '' for none; " + filterChoices(d)))
	}
	return reason.Reason{}
}
