/**
 * Structs and enums that more than one boundary uses. The numbers are those of
 * a wire contract for Lance index jobs that was proposed for Apache Doris and
 * later given up there; see docs/backends/README.md.
 *
 * Numbers are never reused and never change.
 */
namespace go shared

/**
 * The status codes this contract knows by name. The origin also uses other
 * numbers; docs/backends/writing.md lists which of them count as a complete
 * refusal. A number outside that list is treated as ambiguous.
 */
enum TStatusCode {
  OK = 0
  CANCELLED = 1
  ANALYSIS_ERROR = 2
  NOT_IMPLEMENTED_ERROR = 3
  RUNTIME_ERROR = 4
  MEM_LIMIT_EXCEEDED = 5
  INTERNAL_ERROR = 6
  THRIFT_RPC_ERROR = 7
  TIMEOUT = 8
  TOO_MANY_TASKS = 16
  NOT_FOUND = 31
  INVALID_ARGUMENT = 33
  ALREADY_EXIST = 35
  NOT_AUTHORIZED = 38
  ABORTED = 39
  UNINITIALIZED = 42
  NOT_MASTER = 73
}

struct TStatus {
  1: required TStatusCode status_code
  2: optional list<string> error_msgs
}

struct TNetworkAddress {
  1: required string hostname
  2: required i32 port
}

/** What an index job does to the dataset. Those from 20001 on go to lancemaster's own workers alone. */
enum TLanceIndexMutationType {
  CREATE = 1
  REPLACE = 2
  DROP = 3
  /** Fold new rows into the index, or into each one if no name is given. */
  OPTIMIZE = 20001
  /** Rewrite small fragments, and those with deleted rows. */
  COMPACT = 20002
  /** Remove old versions, but none from the admitted one on. */
  CLEANUP = 20003
  /** Query the index, or each one if no name is given, and compare with a scan. It writes nothing. */
  CHECK = 20004
  /** Look for damaged files, and plan their repair. It writes nothing. */
  VERIFY = 20005
  /** Carry out that plan. It deletes nothing. */
  REPAIR = 20006
  /** Take back what an earlier job did. */
  UNDO = 20007
  /** Take the rows that match a filter out of every version, and their values out of every file. */
  ERASE = 20008
  /** Create or extend a tag that expires. */
  PIN = 20009
  /** Remove such a tag, and those that have lapsed, but none that keeps one of keep_versions. */
  UNPIN = 20010
  /** Count those rows, and plan their erasure. It writes nothing. */
  FIND = 20011
}

/** The typed outcome of one invocation. Message text is never read. */
enum TLanceIndexResultCode {
  PRE_INVOCATION_STALE_ADMISSION = 1
  PRE_INVOCATION_UNSUPPORTED_SCHEMA_CONTRACT = 2
  PRE_INVOCATION_CREDENTIAL_EXPIRED = 3
  PRE_INVOCATION_RESOURCE_REJECTED = 4
  NATIVE_OK = 5
  NATIVE_COMMIT_CONFLICT = 6
  NATIVE_NOT_FOUND = 7
  NATIVE_INVALID_ARGUMENT = 8
  NATIVE_NOT_SUPPORTED = 9
  NATIVE_INDEX = 10
  NATIVE_IO = 11
  NATIVE_INTERNAL = 12
}

/** How an invocation completed. The master derives its own; this one is ignored. */
enum TLanceIndexCompletionReason {
  NONE = 1
  IF_CONDITION_NOOP = 2
}

/** Why the worker of an invocation can no longer touch the dataset. */
enum TLanceIndexTerminationProof {
  NONE = 1
  CHILD_REAPED = 2
  NEVER_LAUNCHED = 3
}
