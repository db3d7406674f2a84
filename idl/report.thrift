/**
 * What a backend calls on the master (default port 9020): the outcome of an
 * invocation, and the proof that its worker is gone.
 *
 * OK means: applied, or dropped for good; never retry it. A failed call (a
 * transport error or an exception) was not recorded; retry it.
 */
namespace go report

include "shared.thrift"

struct TLanceIndexJobReport {
  1: required i64 job_id
  2: required i64 dispatch_revision
  3: required string invocation_id
  4: required i64 be_process_epoch
  5: required shared.TLanceIndexResultCode result_code
  6: optional shared.TLanceIndexCompletionReason completion_reason
  7: optional string sanitized_message
  8: optional bool external_metadata_advanced
  9: optional shared.TLanceIndexTerminationProof termination_proof
  /** The secret of the dispatch, echoed: 32 hexadecimal digits as sent. */
  10: optional string invocation_secret
  /** Sent by lancemaster's own workers: whether another attempt may succeed. */
  20001: optional bool may_retry
  /** With NATIVE_OK: the version that the commit made, and its transaction's UUID. */
  20002: optional i64 committed_version
  20003: optional string committed_transaction
  /** The build used up this much memory, and needs more. */
  20004: optional i64 memory_bytes
  /** The worker stopped before it committed anything. The attempt does not count. */
  20005: optional bool handed_back
  /** What upkeep has done: rows indexed, fragments rewritten, or bytes freed. */
  20006: optional i64 amount
  /** The size of files that a lost commit has left. They go after 7 days. */
  20007: optional i64 wasted_bytes
  /** What happened, in the words of docs/reference/jobs.md. result_code follows from it. */
  20008: optional string outcome
  /** What the job has measured: at most 16 numbers, with names of at most 32 bytes. */
  20009: optional map<string, i64> figures
  /**
   * What queries of the index have shown: a JSON list, as result.measurements in the API.
   * With distance_scale, the text of wrong may be the first of the warnings.
   */
  20010: optional string measurements_json
  /** The damage that was found, and its repair: a JSON object, as result.integrity in the API. */
  20011: optional string integrity_json
  /** Why the job failed: a code of docs/reference/reasons.md. It is empty if the outcome says all. */
  20012: optional string reason
  /** The indexes that an optimize has left alone: a JSON list, as result.skipped in the API. It is read only beside reason. */
  20013: optional string skipped_json
  /** What happened: sanitized_message without the next step and the notices. The next two fields are read only beside it. */
  20014: optional string detail
  /** The next step in words, which lead up to the command if there is one. Without both, the usual step of the reason applies. */
  20015: optional string action
  /** The program and its arguments, not quoted. The argument TABLE stands for the table. */
  20016: optional list<string> command
  /** Remarks on the job as a whole: a JSON list, as result.notices in the API. */
  20017: optional string notices_json
  /** FIND and ERASE: the rows of each branch, tag and pin, as a JSON list like result.losses in the API. */
  20018: optional string losses_json
}

struct TLanceIndexJobTerminationReport {
  1: required i64 job_id
  2: required i64 dispatch_revision
  3: required string invocation_id
  4: required i64 be_process_epoch
  5: required shared.TLanceIndexTerminationProof proof
  6: optional string invocation_secret
}

struct TLanceIndexJobPermitRequest {
  1: required i64 job_id
  2: required i64 dispatch_revision
  3: required string invocation_id
  4: required i64 be_process_epoch
  5: optional string invocation_secret
}

/** A cleanup has retired the manifests of some versions, and is about to delete their files. */
struct TLanceIndexJobClonesRequest {
  1: required TLanceIndexJobPermitRequest invocation
  /** A digest of their numbers. */
  2: required string retired
  /** This invocation has retired some of them itself. */
  3: required bool just_retired
  /** It can leave the files to a later job. */
  4: required bool may_wait
  /** How many manifests that job would have to read. */
  5: required i64 versions
}

struct TLanceIndexJobClones {
  /** Those that clones need. The list counts only if the other fields are empty. */
  1: required list<i64> versions
  /** The search goes on, so ask again. */
  2: required bool searching
  /** Leave the files to a later job, and report the figure versions_retired. */
  3: required bool later
  /** Why no file may be deleted. */
  4: required string error
}

/** A new key for the table of an invocation, or why there is none. */
struct TLanceIndexJobKey {
  /** The storage options that make up the key, and expires_at_millis. */
  1: required map<string, string> storage_options
  2: required string error
  /** To ask again is not expected to help. */
  3: required bool refused
  /** What a person can do about the error. */
  4: required string action
}

service ReportService {
  shared.TStatus reportLanceIndexJobResult(1: TLanceIndexJobReport report)
  shared.TStatus reportLanceIndexJobTermination(1: TLanceIndexJobTerminationReport report)
  /**
   * For lancemaster's own workers, and only after a dispatch with needs_permits. OK permits
   * the next commit or delete. After any other status the invocation must stop.
   */
  shared.TStatus permitLanceIndexJob(1: TLanceIndexJobPermitRequest request)
  /** For lancemaster's own workers, and only after a dispatch with rechecks_clones. */
  TLanceIndexJobClones findLanceIndexJobClones(1: TLanceIndexJobClonesRequest request)
  /** For lancemaster's own workers, and only after a dispatch with the storage option lancemaster.vended. */
  TLanceIndexJobKey renewLanceIndexJobKey(1: TLanceIndexJobPermitRequest request)
}
