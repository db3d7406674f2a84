package web

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// pattern returns the pattern of the tables that a person means. A rule may come before its table.
func (v *visit) pattern(typed string) (string, error) {
	catalogs, err := v.catalogNames()
	if err != nil {
		return "", err
	}
	if trimmed := strings.TrimSpace(typed); trimmed != typed && v.tableName(typed) != typed {
		typed = trimmed
	}
	r := rule.Rule{Tables: strings.TrimRight(typed, "/")}
	first, _, _ := strings.Cut(r.Tables, "/")
	if first != "" && !uri.IsAddress(r.Tables) && !slices.Contains(catalogs, first) {
		switch found := v.complete(r, catalogs); {
		case len(found) == 1:
			r.Tables = found[0]
		case len(found) > 1:
			return "", badValue(fmt.Errorf("%q is ambiguous; write one of: %s", typed, strings.Join(found[:min(len(found), 10)], ", ")))
		}
	}
	if !r.Pattern() {
		if name := v.tableName(r.Tables); name != "" {
			return rule.OnlyTable(name), nil
		}
	}
	r, refusal := rule.Check(r)
	if refusal != nil {
		return "", badValue(refusal)
	}
	return r.Tables, nil
}

// tableName is the name of a table that is given in any way, as by its URI or with a suffix, or nothing if there is none.
func (v *visit) tableName(given string) string {
	t, err := get[report.TableHealth](v, "/tables/health", url.Values{"table": {given}})
	if err != nil {
		return ""
	}
	return t.Name
}

// complete returns what a name without a catalog may stand for: the tables whose path ends with it, or else that name in
// each catalog. A first folder that leads to no table is rather a misspelt catalog, so then there is nothing.
func (v *visit) complete(r rule.Rule, catalogs []string) (found []string) {
	end := "/" + strings.TrimSuffix(strings.TrimPrefix(r.Tables, "~/"), lance.Suffix)
	for _, c := range []report.Condition{"", report.NoRule} {
		l, _ := v.tables(report.Query{Search: end[strings.LastIndexByte(end, '/'):], Condition: c, Limit: fewTables}) // an error comes again, later
		for _, t := range l.Tables {
			if strings.HasSuffix(t.Name, end) || strings.HasSuffix(uri.UnescapePath(t.Locator), end+lance.Suffix) {
				found = append(found, rule.OnlyTable(t.Name))
			}
		}
	}
	if first, _, nested := strings.Cut(r.Tables, "/"); len(found) == 0 && (!nested || first == "**") {
		for _, c := range catalogs {
			found = append(found, c+"/"+r.Tables)
		}
	}
	return found
}
