package compat

import (
	"time"

	"github.com/spf13/pflag"
)

// oldCommands are the commands of 0.1.0 that today's differ from.
var oldCommands = map[string]oldCommand{
	"index create": {flags: oldCreateFlags, run: runOldSubmit, fields: oldSubmittedFields, name: firstCell("job.job_id", "job_id")},
	"index drop":   {flags: oldSubmitFlags, run: runOldSubmit, fields: oldSubmittedFields, name: firstCell("job.job_id", "job_id")},
	"index list": {
		flags: func(f *pflag.FlagSet) { f.String("dataset", "", "") }, run: runOldInspect, fields: oldTableFields,
		rows: oldIndexRows, name: firstCell("name", "index_key"), columns: oldIndexColumns,
	},
	"table inspect": {run: runOldInspect, fields: oldTableFields}, // as "dataset inspect"

	"job list":    {flags: oldJobListFlags, run: runOldJobList, fields: oldJobListFields, rows: "jobs", name: textCell("job_id"), columns: oldJobColumns},
	"job show":    {fields: oldJobFields, name: textCell("job_id")},
	"job wait":    {flags: oldGoalFlag, run: runOldWait, fields: oldJobFields, name: textCell("job_id")},
	"job watch":   {flags: oldWatchFlags, run: runOldWatch},
	"job explain": {fields: oldExplanationFields},
	"job history": {rows: "events", columns: oldHistoryColumns},

	"job cancel":        oldVerb,
	"job force-release": oldVerb,
	"job release-slot":  oldVerb,

	"catalog create": {flags: oldSecretFlag, run: runOldCatalog, fields: oldCatalogFields, name: textCell("name")},
	"catalog update": {flags: oldUpdateFlags, run: runOldCatalog, fields: oldCatalogFields, name: textCell("name")},
	"catalog show":   {fields: oldCatalogFields, name: textCell("name")},
	"catalog list":   {fields: within("catalogs", oldCatalogFields), rows: "catalogs", name: textCell("name"), columns: oldCatalogColumns},
	"catalog remove": {fields: alias("removed", "name"), name: textCell("name")},

	"backend add":     oldBackendChange,
	"backend drain":   oldBackendChange,
	"backend undrain": oldBackendChange,
	"backend list":    {fields: within("backends", oldBackendFields), rows: "backends", name: textCell("backend_id"), columns: oldBackendColumns},
	"backend remove":  {fields: alias("removed", "backend_id"), name: textCell("backend_id")},

	"settings get":     {run: runOldSetting},
	"settings list":    oldSettings,
	"settings set":     oldSettings,
	"settings reset":   oldSettings,
	"settings history": {fields: within("changes", fallback("old_value", "")), rows: "changes", columns: oldChangeColumns},

	"cluster status":          {fields: oldClusterFields, rows: "members", name: textCell("node_id"), columns: oldMemberColumns},
	"cluster add":             {fields: oldMemberFields, name: textCell("node_id")},
	"cluster replace":         {fields: oldMemberFields, name: textCell("node_id")},
	"cluster remove":          {name: textCell("removed")},
	"cluster transfer-leader": {fields: alias("new_leader", "node_id"), name: textCell("node_id")},
	"cluster reopen":          {fields: oldNodeFields},

	"token list":   {rows: "tokens", name: textCell("name"), columns: oldTokenColumns},
	"token revoke": {fields: alias("revoked", "name"), name: textCell("name")},

	"snapshot save":    {fields: oldSavedFields},
	"snapshot inspect": {fields: oldSnapshotFields},
	"tls ca":           {fields: oldIssuedFields},
	"tls cert":         {fields: oldIssuedFields},

	"health": {flags: oldHealthFlags, run: runOldHealth, fields: oldHealthFields, rows: "masters", name: textCell("address"), columns: oldHealthColumns},
	"doctor": {flags: oldDoctorFlags, run: runOldDoctor, fields: oldDoctorFields},
}

var (
	oldVerb          = oldCommand{flags: func(f *pflag.FlagSet) { f.Int64("expected-revision", 0, "") }, fields: oldJobFields, name: textCell("job_id")}
	oldBackendChange = oldCommand{fields: oldBackendFields, name: textCell("backend_id"), columns: oldBackendColumns}
	oldSettings      = oldCommand{rows: "settings", name: textCell("name"), columns: oldSettingColumns}
)

func oldGoalFlag(f *pflag.FlagSet) { f.String("for", "terminal", "") }

func oldSubmitFlags(f *pflag.FlagSet) {
	oldGoalFlag(f)
	f.String("dataset", "", "")
	f.String("table", "", "")
	f.String("stored-name", "", "")
}

func oldCreateFlags(f *pflag.FlagSet) {
	oldSubmitFlags(f)
	f.String("column", "", "")
	f.StringArray("property", nil, "")
}

func oldJobListFlags(f *pflag.FlagSet) {
	f.String("dataset", "", "")
	f.String("page-token", "", "")
	f.StringSlice("refresh", nil, "")
}

func oldWatchFlags(f *pflag.FlagSet) {
	f.String("until", "", "")
	f.Int64("from-index", 0, "")
}

func oldSecretFlag(f *pflag.FlagSet) { f.StringArray("secret-option", nil, "") }

func oldUpdateFlags(f *pflag.FlagSet) {
	oldSecretFlag(f)
	f.StringArray("unset-option", nil, "")
}

func oldHealthFlags(f *pflag.FlagSet) {
	f.String("http", "", "")
	f.Bool("standby-ok", false, "")
}

func oldDoctorFlags(f *pflag.FlagSet) {
	f.StringSlice("http", nil, "")
	f.Duration("timeout", 20*time.Second, "")
}
