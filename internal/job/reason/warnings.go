package reason

// Problems that slow a table down or waste its space. A rule solves them, so they have no usual step.
var (
	IndexStale = define("INDEX_STALE", "an index has many unindexed rows, or many segments", "")
	Fragmented = define("FRAGMENTED", "the table has many small fragments, or many deleted rows", "")
	DeadSpace  = define("DEAD_SPACE", "files that the newest version does not need take much space", "")
	NoIndex    = define("NO_INDEX", "a large vector column has no index", "")
)

// What a person should know of a table, a rule or a request.
var (
	MetricChosen = define("METRIC_CHOSEN", "the index gets the metric that the queries are known to send",
		"to choose another metric, give --metric")
	MetricMismatch = define("METRIC_MISMATCH", "an index is for another metric than the queries send",
		"give the rule the --metric that they send")
	MetricGuessed = define("METRIC_GUESSED", "release 0.5.0 may have taken an index's metric from the table's columns",
		"give the rule the --metric that your queries send")
	OwnScale      = define("OWN_SCALE", "an index that the application built returns distances on another scale than a scan", "")
	FilterIgnored = define("FILTER_IGNORED", "a --filter column of the rule is ignored when the index is built and measured",
		"correct the rule's --filter")
	RetentionOverruled = define("RETENTION_OVERRULED", "a rule removes versions that the table's own config keeps",
		"lengthen the rule's --keep-versions, or shorten the table's setting")
	NoRetention = define("NO_RETENTION", "compaction or cleanup would help, and the rule has no retention, so it does neither",
		"give the rule --keep-versions")
	RetentionNeeded = define("RETENTION_NEEDED", "a rule from release 0.8.0 or older has no retention, so it no longer compacts or cleans up",
		"give the rule --keep-versions")
	RuleUnused = define("RULE_UNUSED", "a rule applies to no table",
		"correct its pattern, or remove it")
	TableSkipped = define("TABLE_SKIPPED", "rules leave a table or a folder alone", "")
	OtherProgram = define("OTHER_PROGRAM", "another program maintains the table, too", "")
	NewerWriter  = define("NEWER_WRITER", "the application has a newer Lance than lancemaster was tested with", "")
	PlanSampled  = define("PLAN_SAMPLED", "a preview has read only some of many tables", "")
	StillListing = define("STILL_LISTING", "the catalogs are still being listed",
		"ask again in a moment")
)
