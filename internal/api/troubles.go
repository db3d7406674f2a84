package api

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// troubleWarnings names the worst tables and catalogs that need attention. A table that only shares the trouble of its
// catalog is left out.
func troubleWarnings(troubles []report.Trouble) (list []members.Warning) {
	for _, t := range troubles {
		ofCatalog := func(o report.Trouble) bool {
			return t.Table != "" && o.Table == "" && o.Catalog == t.Catalog && o.Code == t.Code
		}
		if len(list) == statusRows || t.Condition != report.Attention || slices.ContainsFunc(troubles, ofCatalog) {
			continue
		}
		message := t.Table + ": " + t.Text()
		if t.Table == "" {
			message = t.Subject() + " cannot be listed: " + t.Text()
		}
		list = append(list, members.NewWarning(t.Alert(), members.WarningCode(t.Code), t.Step, "%s", message))
	}
	return list
}
