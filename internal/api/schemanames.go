package api

import (
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// releasedNames are those of the schemas whose Go types are called otherwise. Generated clients have them as class names.
var releasedNames = map[reflect.Type]string{
	reflect.TypeFor[job.TableRecord]():       "Care",
	reflect.TypeFor[job.MaintenanceDay]():    "CareDay",
	reflect.TypeFor[job.LatestJob]():         "CareJob",
	reflect.TypeFor[job.PlannerStatus]():     "TableStatus",
	reflect.TypeFor[planner.TaskJSON]():      "Chore",
	reflect.TypeFor[report.PlannedJobJSON](): "PlannedJob",
	reflect.TypeFor[rule.Index]():            "RuleIndex",
	reflect.TypeFor[rule.Edit]():             "RuleEdit",
	reflect.TypeFor[rule.Unprotected]():      "UnprotectedRule",
}

func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if name, ok := releasedNames[t]; ok {
		return name
	}
	if t.PkgPath() == reflect.TypeFor[integrity.Report]().PkgPath() { // its Plan, Step and Report are not those of maintenance
		return "Integrity" + t.Name()
	}
	if t.PkgPath() == reflect.TypeFor[usage.Report]().PkgPath() {
		return "Observed" + t.Name()
	}
	return huma.DefaultSchemaNamer(t, hint)
}
