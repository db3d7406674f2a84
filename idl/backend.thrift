/**
 * What the master calls on a backend: the dispatch of one job (default port
 * 9060) and the heartbeat (default port 9050).
 *
 * Fields from 20001 on are for lancemaster's own workers, and optional: other
 * backends neither send nor need them.
 */
namespace go backend

include "shared.thrift"

struct TLanceIndexJobDispatch {
  1: required i64 job_id
  2: required i64 dispatch_revision
  3: required string invocation_id
  /** The backend process this dispatch is for; another process refuses it. */
  4: required i64 be_process_epoch
  /** UTC milliseconds; a backend refuses a dispatch whose deadline has passed. */
  5: required i64 deadline_ms
  6: required shared.TLanceIndexMutationType mutation_type
  /** The display spelling: for REPLACE and DROP the one the dataset stores. */
  7: required string index_name
  8: required string column_name
  9: required string index_type
  10: optional string properties_json
  11: optional bool if_not_exists
  12: optional bool if_exists
  13: required string dataset_uri
  14: required i64 admitted_dataset_version
  15: required string schema_contract_json
  16: optional map<string, string> storage_options
  /** 32 hexadecimal digits; a report echoes them. */
  17: optional string invocation_secret
  18: optional i32 max_num_partitions
  19: optional i32 max_num_sub_vectors
  /**
   * A random UUID of the job, the same in each attempt. The ids by which a
   * commit is recognized derive from it. Absent: from the invocation's id.
   */
  20001: optional string job_uuid
  /** Which attempt at the job this is; absent: 1. */
  20002: optional i32 attempt
  /** The UUID of the transaction that made the admitted version. */
  20003: optional string admitted_transaction
  /**
   * Build nothing: make sure that no attempt at the job can commit any more, and
   * report whether one has. NATIVE_OK: yes. NATIVE_COMMIT_CONFLICT: no.
   * NATIVE_NOT_FOUND: the history that would tell is gone. After any other code the
   * master asks again.
   */
  20004: optional bool settle
  /** CLEANUP: remove only versions that are older than this. FIND and ERASE: leave out what such a cleanup removes. */
  20005: optional i64 older_than_ms
  /**
   * CLEANUP: keep this version and all later ones, and those in keep_versions.
   * admitted_dataset_version is the least of all these, so a worker that knows
   * neither field keeps them, too.
   */
  20006: optional i64 keep_from_version
  /** With VERIFY, REPAIR and COMPACT: the versions that other tables refer to. */
  20007: optional list<i64> keep_versions
  /** The oldest Lance that uses the table, as "3.0.0". Absent: a current one. */
  20008: optional string oldest_reader
  /** Types of indexes that this job must not write, each with the newer Lance that it needs. */
  20009: optional map<string, string> unreadable_index_types
  /** The format of a new full-text index. Absent: that of the old index, or the default. */
  20010: optional i32 text_format_version
  /**
   * No commit may set off the table's own cleanup (lance.auto_cleanup), if that
   * would remove a version that was written since this time.
   */
  20011: optional i64 keep_since_ms
  /** Choose the type and its parameters. Of index_type and properties_json, only the metric counts. */
  20012: optional bool choose
  /** Commit no index whose recall is lower, or that is larger. */
  20013: optional double min_recall
  20014: optional i64 max_index_bytes
  /** Commit no index whose recall is lower than that of the one it replaces. */
  20015: optional bool no_worse
  /** CHECK: the caller's own query vectors, as little-endian float32, one after the other, in base64. */
  20016: optional string queries
  /**
   * The columns by which vector queries filter. A build commits no index that misses
   * min_recall under such filters, and a CHECK measures them.
   */
  20017: optional list<string> filter_columns
  /** VERIFY and REPAIR: a JSON object, as intent.integrity in the API. */
  20018: optional string integrity_json
  /** UNDO: the job to take back, as a JSON object like intent.undoes in the API. */
  20019: optional string undoes_json
  /**
   * A person has asked for this job, and no rule. Faults that the oldest reader's
   * own create_index or optimize has, too, get a warning in place of a refusal.
   */
  20020: optional bool by_name
  /** COMPACT: somebody is freeing space, so the job may use the disk's reserve. */
  20021: optional bool reclaim
  /**
   * CLEANUP: remove the files that no version names, once none of them was written
   * for so long. Absent: each goes after 7 days.
   */
  20022: optional i64 orphan_age_ms
  /**
   * OPTIMIZE and COMPACT: segments and fragments below this size are merged eagerly.
   * 0: the table's space budget allows only the merges that it needs. Absent: 16 MB.
   */
  20023: optional i64 merge_floor_bytes
  /**
   * OPTIMIZE and COMPACT: the job only makes queries faster, so a refusal is no
   * failure. A compaction rewrites only fragments below the floor, unless it has room.
   */
  20024: optional bool merge_only
  /** CHECK: a rule has ordered it, and needs the verdict on min_recall, but no table of query options. */
  20025: optional bool routine
  /**
   * OPTIMIZE: the most bytes that it may write to make a large index one segment. Absent: any.
   * COMPACT, if above 0: it merges only one group of neighbours that have a tenth of the
   * table's data, and at most so many bytes. With a floor of 0, they must be unindexed.
   */
  20026: optional i64 merge_room_bytes
  /**
   * The limits of the application's vector queries, other than 10. A build commits no
   * index that misses min_recall there, and a CHECK measures them.
   */
  20027: optional list<i64> limits
  /** With choose: only a type that returns exact distances, since queries have distance ranges. */
  20028: optional bool exact_distances
  /** The application's queries are known to name the index's metric, so none adopts it. */
  20029: optional bool metric_is_sent
  /** A person has named the metric, in the request or in a rule. */
  20030: optional bool metric_is_named
  /**
   * COMPACT and CLEANUP: take deleted and overwritten values out of the files. The JSON
   * object says why versions are spared, so that the report can name what holds such values.
   */
  20031: optional string erasure_json
  /** Call permitLanceIndexJob before each commit and each delete. */
  20032: optional bool needs_permits
  /** CLEANUP: keep_versions may be outdated, so call findLanceIndexJobClones before deleting the files of any version. */
  20033: optional bool rechecks_clones
  /** CLEANUP: remove no further version, only the files of those that are retired. */
  20034: optional bool files_only
  /** COMPACT: the space budget has room for all fragments with many deleted rows, so none waits for the small ones. */
  20035: optional bool all_worn
  /** With choose: how many of 100 searches have a prefilter. Unset: half. */
  20036: optional i32 filtered_percent
  /**
   * The build of an index that nobody has named: a JSON object with the application's calls. Unless
   * one of them uses the index and none gets worse, build nothing, and report nothing_to_do.
   */
  20037: optional string calls_json
  /** With choose: an HNSW graph of the whole table has missed this target before, so build none. */
  20040: optional bool skip_graphs
  /** A JSON object that names the job and its journal. If the job changes the table, keep it in _lancemaster/jobs.json. */
  20041: optional string mark_json
  /** CREATE and CHECK of an index whose type nobody has named: allow no BTREE or BITMAP on a column that can be the key of upserts. */
  20042: optional bool guards_keys
  /** Never sent; the number stays taken. */
  20043: optional list<string> requested_columns
  /**
   * COMPACT, CLEANUP, REPAIR and UNDO: a JSON object. With "unattended", commit only in the pauses of
   * a writer that cannot retry, unless its last commit fell into "held_ms", the span of the last hold.
   */
  20044: optional string others_json
  /**
   * With choose: the evidence that no search has a prefilter. With "watched" or "stated", the index need
   * not hold its recall under one. "refuted" says that a search has had a prefilter on columns that are not known.
   */
  20045: optional string unfiltered
  /**
   * OPTIMIZE and COMPACT: a JSON object. "indexes" has for each vector index the "target" that it must keep, and
   * what was "measured" of it so far. With "never_rebuild", an index whose optimize fails its test stays as it is.
   */
  20046: optional string recalls_json
  /** Index rows even if that exposes the oldest reader to a bug of its own, in a call that it was not seen to make. */
  20047: optional bool accepts_client_bugs
  /** In place of max_index_bytes: a share of the column's bytes. With choose, only one of the two allows compression. */
  20050: optional double max_index_share
  /** With choose: a person has named the oldest reader, so no older one has to be served. That allows an HNSW graph. */
  20051: optional bool knows_readers
  /** FIND and ERASE: the filter. It is personal data, and belongs in no log, file or report. */
  20052: optional string where
  /** PIN and UNPIN: a JSON object, as intent.pin in the API. */
  20060: optional string pin_json
  /** CLEANUP: the oldest version that open handles need. It only explains keep_from_version, which is no later. */
  20061: optional i64 handles_from_version
}

/**
 * A non-OK status is a promise that this invocation never runs. OK means
 * accepted: the outcome follows as a report.
 */
service BackendService {
  shared.TStatus submit_lance_index_job(1: TLanceIndexJobDispatch dispatch)
}

struct TMasterInfo {
  /** Where this master's report service listens. */
  1: required shared.TNetworkAddress network_address
  2: required i32 cluster_id
  /** incarnation << 40 | Raft term: grows with every change of the leader. */
  3: required i64 epoch
  4: optional string token
  5: optional string backend_ip
  6: optional i32 http_port
  7: optional i64 heartbeat_flags
  8: optional i64 backend_id
  /** Ids of invocations to stop, unless their commit has begun. */
  20001: optional list<string> cancelled_invocations
  /** Those of them whose jobs were cancelled. The others may go on elsewhere, from what they have written. */
  20002: optional list<string> abandoned_invocations
}

/** A job that a worker has accepted and not yet reported. */
struct TLanceIndexJobProgress {
  1: required string invocation_id
  /** "waiting" for a slot, "committing", "reporting", or a stage of the build. */
  2: required string stage
  /** How much of the stage is done; a total of 0 is not known. */
  3: optional i64 done
  4: optional i64 total
  5: optional string unit
  /** What the job's process uses. */
  6: optional i64 memory_bytes
  /** The time until the stage ends at its present pace, in milliseconds. */
  7: optional i64 left_ms
}

struct TBackendInfo {
  1: required i32 be_port
  2: required i32 http_port
  3: optional i32 be_rpc_port
  4: optional i32 brpc_port
  5: optional string version
  /** UTC milliseconds at which this process started: the process epoch. */
  6: optional i64 be_start_time
  /** Index types that this worker builds. Absent: IVF_PQ, BTREE and BITMAP. */
  20001: optional list<string> index_types
  /** How many builds it runs at once; more of them wait. Without short_slots, all jobs count. */
  20002: optional i32 slots
  /** What builds the indexes, as in "pylance VERSION". */
  20004: optional string engine
  /** How much memory a job may use. Absent: memory is not limited. */
  20005: optional i64 job_memory_bytes
  20006: optional list<TLanceIndexJobProgress> jobs
  /** Whether a path names the same file here as on the masters. */
  20007: optional bool local_files
  /** What it does to tables, by the names of TLanceIndexMutationType. Absent: CREATE, REPLACE and DROP. */
  20008: optional list<string> mutations
  /**
   * 2: it heeds the dispatch's fields up to 20016, and a REPLACE takes from the
   * old index what properties_json leaves out. 3: it heeds filter_columns, too.
   * 4: and erasure_json. 5: and the fields up to skip_graphs.
   */
  20009: optional i32 protocol
  /** How many jobs that build no index it runs beside the builds. */
  20010: optional i32 short_slots
}

struct THeartbeatResult {
  1: required shared.TStatus status
  2: required TBackendInfo backend_info
}

service HeartbeatService {
  THeartbeatResult heartbeat(1: TMasterInfo master_info)
}
