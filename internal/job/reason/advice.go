package reason

// What run and scan advise.
var (
	ApplicationFound = define("APPLICATION_FOUND", "the table's columns show a known application", "")
	StaleHandles     = define("STALE_HANDLES", "to see these changes, a running application must restart or call checkout_latest()", "")
	NoRule           = define("NO_RULE", "no rule matches the table", "to maintain all tables, add --tables '**'")
	WritesScan       = define("WRITES_SCAN", "deletes or upserts scan the table", "", "learn", "FOLDER")
	SimilarTables    = define("SIMILAR_TABLES", "learn saw searches on a table with the same schema, but these tables have no index", "give all of them one rule")
	DataLost         = define("DATA_LOST", "a repair has lost rows or commits", "")
)
