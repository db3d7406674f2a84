package reason

import "github.com/lancemaster/lancemaster/internal/job/remedy"

// What is wrong with a table, its indexes or its store.
var (
	TableDamaged = define("TABLE_DAMAGED", "the table has damaged or missing files, or a delete that Lance has ignored",
		"", "repair", remedy.Table)
	LockedOut = define("APPLICATION_LOCKED_OUT", "the application's Lance can no longer open or write the table",
		"upgrade the application, or run", "repair", remedy.Table)
	StoreUnreachable = define("STORE_UNREACHABLE", "the store or the REST catalog does not answer, or throttles requests",
		"check that it runs, and the catalog's options")
	AccessDenied = define("ACCESS_DENIED", "the store denies access",
		"check the catalog's credentials and their permissions")
	FileArchived = define("FILE_ARCHIVED", "a file is in an archive tier of its store, and cannot be read",
		"restore the file, and keep the table out of the lifecycle rule that has archived it")
	Unreadable = define("UNREADABLE", "the master cannot read this location",
		"check that it exists, and the catalog's root and options")
	TablesVanished = define("TABLES_VANISHED", "a rule's folder has lost all of its tables",
		"mount or restore the folder, or remove its rule")
	StoreUnsafe = define("STORE_UNSAFE", "the store does not guard against concurrent commits",
		"use a store with conditional writes, or the catalog option ddbTableName")
	DiskFull = define("DISK_FULL", "the disk has too little free space",
		"enlarge the disk, or free space with", "reclaim", "FOLDER")
	IndexWrong = define("INDEX_WRONG", "an index returns wrong rows or distances",
		"see how to rebuild it with", "table", "show", remedy.Table)
	IndexSlowsWrites = define("INDEX_SLOWS_WRITES", "the application's upserts write more bytes with an index than without",
		"see how to drop it with", "table", "show", remedy.Table)
	IndexUnsafe = define("INDEX_UNSAFE", "with this index, the application's Lance loses writes or misses rows",
		"upgrade the application, or drop the index")
	SearchesScan = define("SEARCHES_SCAN", "the application's searches scan the table, although it has an index",
		"restart your application, or see the cause with", "table", "show", remedy.Table)
	RecallLow = define("RECALL_LOW", "an index's recall is below target or has dropped, or indexing the new rows would cause that",
		"see why it is not rebuilt with", "table", "show", remedy.Table)
	RecallPoor = define("RECALL_POOR", "an index without a target has a recall below 0.9",
		"name its column in the rule with --index, and add --recall 0.95")
	ErasureOverdue = define("ERASURE_OVERDUE", "removed values may have stayed in the files for longer than the rule allows",
		"see what the work waits for with", "table", "show", remedy.Table)
	IndexLag = define("INDEX_LAG", "rows have been unindexed for longer than the rule allows",
		"see what the work waits for with", "table", "show", remedy.Table)
)

// Why work is refused.
var (
	ReaderTooOld = define("READER_TOO_OLD", "the application's Lance could not use the result",
		"upgrade the application, or choose a safe index type")
	ExposesBug = define("EXPOSES_BUG", "an optimize would expose the application to a bug of its older Lance",
		"upgrade the application")
	LanceTooNew = define("LANCE_TOO_NEW", "the table needs a newer Lance than lancemaster has",
		"upgrade lancemaster, and until then call the application's own optimize()")
	WorkerOutdated = define("WORKER_OUTDATED", "the worker or its pylance cannot do this safely",
		"upgrade the worker, with the pylance that it asks for")
	UnsupportedLevel = define("UNSUPPORTED_LEVEL", "the cluster's feature level is too low",
		"upgrade every master")
	Invalid = define("INVALID", "a parameter is invalid",
		"correct the request or the rule")
	Column = define("COLUMN", "the column is missing, or cannot have this index type",
		"see the columns with", "table", "inspect", remedy.Table)
	TooFewRows = define("TOO_FEW_ROWS", "the column has too few values for this index",
		"add rows, or choose another index type")
	MetricUnknown = define("METRIC_UNKNOWN", "the metric of the application's queries is not known",
		"give the rule --metric")
	IndexNameTaken = define("INDEX_NAME_TAKEN", "another index has this name",
		"drop it, or give the new one a name of its own")
	IndexIrreproducible = define("INDEX_IRREPRODUCIBLE", "the worker cannot build the index with these parameters",
		"build it with Lance itself, or choose other parameters")
	IndexVanishes = define("INDEX_VANISHES", "another program keeps removing the index",
		"stop or upgrade that program, then create the index again")
	IndexOfApplication = define("INDEX_OF_APPLICATION", "the application keeps replacing this index",
		"take it out of the rule, or have the application build it only once")
	RebuildNeeded = define("REBUILD_NEEDED", "the index needs a rebuild, which the rule does not ask for",
		"rebuild it with --replace, or give the rule --recall")
	OpenHandles = define("OPEN_HANDLES", "the work would break the application's open handles",
		"once the application refreshes its handles, give the rule --fresh-handles")
	NotCompactable = define("NOT_COMPACTABLE", "a compaction cannot improve the fragments",
		"write the table again, or give the rule --never compact")
	DeferredRemap = define("DEFERRED_REMAP", "a compaction with defer_index_remap cannot be finished",
		"compact with the program that began it, and give the rule --never compact")
	AutoCleanup = define("AUTO_CLEANUP", "a commit would trigger the table's auto-cleanup, which would delete versions that must stay",
		"switch lance.auto_cleanup off")
	MemWAL = define("MEM_WAL", "the change would break the writers of the table's MemWAL",
		"keep the MemWAL and the indexes that it maintains as they are")
	ForeignFiles = define("FOREIGN_FILES", "the job would break files that Lance does not manage, or that another table may share",
		"give the table folders that nothing else uses")
	FileOwner = define("FILE_OWNER", "the table belongs to another user",
		"run the worker as that user")
	ManagedVersions = define("MANAGED_VERSIONS", "a REST catalog manages the table's versions",
		"maintain the table through that catalog")
	PreviewFailed = define("PREVIEW_FAILED", "the change failed a test before its commit",
		"", "verify", remedy.Table, "--read-data")
	NotErased = define("NOT_ERASED", "something may still hold deleted or overwritten values",
		"remove what the message names, and erase again")
	NotUndoable = define("NOT_UNDOABLE", "the job can no longer be taken back safely",
		"make the opposite change with a new job")
	Refused = define("REFUSED", "the job was refused",
		"remove the cause that the detail names")
)

// Why a job has failed.
var (
	IndexRejected = define("INDEX_REJECTED", "the new index missed its target or failed its test",
		"lower --recall, raise --max-size, or choose another type")
	OutOfMemory = define("OUT_OF_MEMORY", "the job needs more memory than the worker allows",
		"raise --job-memory, or add a larger worker")
	DeadlineExceeded = define("DEADLINE_EXCEEDED", "the job did not end in time",
		"give it a longer deadline, or raise the setting dispatch.execute_deadline")
	CommitConflict = define("COMMIT_CONFLICT", "other writers committed first",
		"retry when the table has fewer writes; a rule retries automatically")
	TableChanged = define("TABLE_CHANGED", "the table, column or index has changed since the job was planned",
		"submit a new job; a rule does so automatically")
	WorkerLost = define("WORKER_LOST", "the worker stopped or fell silent",
		"read the worker's log, and check", "worker", "list")
	NotAccepted = define("NOT_ACCEPTED", "no backend accepted the job",
		"start a worker that can do it, and retry the job")
	OutcomeUnknown = define("OUTCOME_UNKNOWN", "it is not known whether the job changed the table",
		"see its indexes with", "index", "list", remedy.Table)
	Cancelled = define("CANCELLED", "somebody cancelled the job", "")
	Failed    = define("FAILED", "the job failed",
		"remove the cause that the error names, and retry the job")
	LastingError = define("LASTING_ERROR", "the same error occurred twice on the same table version, so a retry will not help",
		"remove the cause that the error names, or look for a damaged file with", "verify", remedy.Table, "--read-data")
)

// Why work waits.
var (
	NoWorker = define("NO_WORKER", "no worker takes jobs",
		"start one with", "worker")
	Paused = define("PAUSED", "maintenance or dispatch is paused",
		"see how to resume with", "doctor")
	RuleForbids = define("RULE_FORBIDS", "the rule forbids this work",
		"to allow it, change the rule's --never")
	OutsideHours = define("OUTSIDE_HOURS", "the rule allows work only at other hours",
		"wait, or change the rule's --hours")
	SpaceBudget = define("SPACE_BUDGET", "maintenance has spent the table's space budget",
		"wait for the next cleanup")
	ReadBudget    = define("READ_BUDGET", "checks have used up the table's read budget", "")
	DeletionsHeld = define("DELETIONS_HELD", "the journal was restored or is outdated, so rules delete nothing until you confirm them",
		"repeat the lost changes of rules, then see what would be deleted", "rule", "confirm")
	Interval       = define("INTERVAL", "the minimum interval since the last job of this kind has not passed", "")
	TableBusy      = define("TABLE_BUSY", "the work waits until the table is quiet", "")
	TableHeld      = define("TABLE_HELD", "the work waits until a batch job's hold on the table ends", "")
	OtherWorkFirst = define("OTHER_WORK_FIRST", "other work on the table comes first", "")
	NotWorthwhile  = define("NOT_WORTHWHILE", "the work would still gain too little", "")
	JobUndone      = define("JOB_UNDONE", "a user undid this work, so the rule does not repeat it",
		"do it again yourself, or change the rule")
	RunEnded = define("RUN_ENDED", "the run ended before this work was done",
		"run it again, or give it a longer --timeout")
)
