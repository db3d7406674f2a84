package reason

// What a worker remarks on a job that it has done.
var (
	CheckLimits = define("CHECK_LIMITS", "no verification of this kind finds all damage", "")
	NotChecked  = define("NOT_CHECKED", "a part of the table or of the index was not checked", "")
	CopyUseless = define("COPY_USELESS", "the backup has none of the damaged files",
		"give --from another copy")
	RowsRecoverable = define("ROWS_RECOVERABLE", "rows that a repair drops, or that a compaction has changed, can be brought back",
		"restore their files and undo the repair, or read them from the version that the message names")
	BuildLimited = define("BUILD_LIMITED", "the build could not use Ray, checkpoints or its usual training", "")
	LongTexts    = define("LONG_TEXTS", "the column holds long texts, and the index finds only whole values",
		"build a full-text index")
	IndexUnsuited = define("INDEX_UNSUITED", "the index does not serve some values or queries well",
		"rebuild it with other parameters")
	ScoresChange = define("SCORES_CHANGE", "the new index changes the application's scores",
		"adjust thresholds on _distance")
)
