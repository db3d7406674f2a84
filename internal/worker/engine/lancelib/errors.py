"""The texts of Lance's errors. It raises the same few exception types for everything, so only they tell the cause."""

from __future__ import annotations

import re
from urllib.parse import unquote

from lance.commit import CommitConflictError

ENDS = 300  # characters that stay at each end of a long error
# What S3 and Azure say of a file that must be restored before a read. The archive class of Google's storage is online.
ARCHIVED = "InvalidObjectState|BlobArchived|BlobBeingRehydrated"
# What file systems and object stores say to somebody who may not do this. Nobody may read an archived file.
DENIED = (
    "lacked the necessary privileges|lacked valid authentication|401 Unauthorized|403 Forbidden"
    f"|Permission denied|Operation not permitted|Read-only file system|{ARCHIVED}"
    r"|\(code: \w*(AccessDenied|AccessDisabled)\w*\)"  # S3 answers a bulk delete with 200, and an error for each key
)
EXPIRED = "ExpiredToken|InvalidToken"  # S3 says that of a session's key, with the status 400
# What stores say to somebody who asks too often. Some say it with the status 403.
THROTTLED = r"status code: 429 |(<Code>|: )\w*(SlowDown|ServerBusy|Throttling|TooManyRequests|LimitExceeded)"
# What they say when they are down or overloaded. 501 and 507 do not pass by themselves.
UNREACHABLE = (
    r"error sending request|error decoding response body|response body error|dispatch failure|dns error|timed out"
    r"|[Cc]onnection (refused|reset|closed)|status code: (408|429|5(?!01|07)\d\d) |SlowDown"
    r"|Transport endpoint is not connected|Host is down"
)


# What file systems and object stores say when they are full, or when diskwatch.py limits a file.
FULL = (
    "No space left on device|File too large|Dis[ck] quota exceeded|QuotaExceeded|StorageFull|507 Insufficient Storage"
)


RETRIED = r"after \d+ retries"
NO_CONDITIONAL_PUT = r"(?i)not ?(yet )?(implemented|supported)"
NO_TABLE = "was not found|NoSuchBucket"
NO_FILE = "(?i)not found"
FORBIDDEN = "403 Forbidden"

# Commits.
UNWRITABLE = "cannot be written by this version of Lance"
VERSION_TAKEN = "(?i)commit conflict"
OVERTAKEN = r"Retryable commit conflict|Cannot eagerly compact|/_versions/\S+ was not found"
OUTRACED = "Too many concurrent writers|Failed to commit the transaction after"  # none of them conflicts with it
INCOMPATIBLE = "two fragments with id|Incompatible transaction|commit conflict|Cannot claim fragment id"

# Indexes.
NO_VECTORS = "KMeans cannot train"
FEW_VECTORS = "Not enough rows to train"
NAME_TAKEN = "already exists with different fields"
TRAINED_APART = "do not share"
NO_TOKENIZER = "tokenizer"
NO_DICTIONARY = r"tokenizer/(jieba|lindera)\.rs"  # only the place in Lance's source tells that
INDEXED_MERGE = "does not support explain_plan"  # of an upsert that looks its keys up
BAD_QUERY = "(?s)^((?!corrupt file).)*Invalid user input"


# What Lance says of bytes that it cannot decode, and of files that it cannot read.
UNDECODABLE = (
    r"corrupt file|Parser error|failed to decode|Invalid format|invalid magic|out of range for slice"
    r"|file size is too small|for object of size 0 bytes"
)
SIGNS = rf"{UNDECODABLE}|Not found: |failed to fill whole buffer|invalid seek|416 Range Not Satisfiable"


CUT_OFF = r"failed to fill whole buffer|invalid seek|416 Range Not Satisfiable|Invalid range|too small|exceeds buffer"
PANICKED = r"task \d+ panicked"  # Lance reports that as an error of I/O
PASSING = rf"{DENIED}|{UNREACHABLE}|Not found: |Resources exhausted|os error"


# What Lance says of a manifest that is a valid message, but makes no sense.
SENSELESS = r"LanceError\(Schema\)|unknown cookie value"


# What Lance says of a format that it does not know.
NEWER = "[Pp]lease upgrade|cannot be read by this version|Unknown Lance storage version"
# That, and errors of the store or the process. The numbers are those of a missing file and of a read beyond its end.
NO_DAMAGE = (
    rf"{NEWER}|{DENIED}|{UNREACHABLE}|{THROTTLED}|Resources exhausted"
    r"|status code: (?!404|416)\d{3}|os error (?!2\)|22\))\d+"
)


# Bytes that contradict the format, whatever wrote them.
MALFORMED = (
    rf"{SIGNS}|{CUT_OFF}|{SENSELESS}|(?i:corrupt|not found|utf-?8|offset|overflow|out of (bounds|range))"
    r"|is outside|not aligned|exceeds|start is after end|does not match sibling|os error 22"
)
# What a whole file can cause too, if its encoding is unknown here.
UNKNOWN_ENCODING = (
    r"(?i)unsupported|not (yet )?(supported|implemented)|unrecognized|unexpected type URL"
    r"|(unknown|missing)( \w+){0,3} (encoding|layout|compression|variant)"
)
# What Lance 15 says of some nested NULLs that it has written correctly.
READER_BUGS = "Incorrect number of nulls for StructArray"

RESTORE_ARCHIVED = "restore what is archived, and keep the table out of the lifecycle rule that has archived it"


def proves_damage(error: BaseException) -> bool:
    """Say whether an error while decoding is evidence against the bytes. A mistake in our own code is none."""
    if is_our_mistake(error):
        return False
    return says(error, MALFORMED) and not says(error, UNKNOWN_ENCODING)


def is_our_mistake(error: BaseException) -> bool:
    return isinstance(error, TypeError | AttributeError | NameError | LookupError)


def says(error: BaseException, *patterns: str) -> bool:
    return any(re.search(pattern, str(error)) for pattern in patterns)


def first_cause(error: BaseException) -> BaseException:
    """Return the error that one of ours was raised from."""
    return first_cause(error.__cause__) if error.__cause__ else error


def is_conflict(error: BaseException) -> bool:
    """Say whether others won the commit, removed the version that was read, or deferred a remap meanwhile."""
    return isinstance(error, CommitConflictError) or says(error, OVERTAKEN, OUTRACED)


def brief(error: BaseException) -> str:
    """Say what went wrong, without the places in Lance's source, its upload settings and timings, and a store's XML."""
    noise = r",? ?/\S+\.rs:\d+:\d+| \(\d+ bytes, LANCE_[^)]*\)| (in|after) [\d.]+[µm]s\b"
    text = re.sub(noise, "", str(error) or type(error).__name__)
    text = re.sub(r"<\?xml.*<Code>(.*?)</Code>.*<Message>(.*?)</Message>.*", r"\1: \2", text, flags=re.DOTALL)
    if len(text) <= 2 * ENDS:
        return text
    # The cause comes last. Only whole words stay, since the worker could not recognize a part of a secret.
    return " ".join([*text[:ENDS].split()[:-1], "...", *text[-ENDS:].split()[1:]])


def archived_file(error: BaseException) -> str:
    """Return the path of the archived file that an error is about, or nothing if it has another cause."""
    if not says(error, ARCHIVED):
        return ""
    named = re.search(r"https?://[^/\s]+/([^\s?]+)", str(error))
    return unquote(named[1]) if named else "a file"


def is_full(message: str) -> bool:
    return re.search(FULL, message) is not None


def about_storage(error: BaseException) -> bool:
    """Say whether an error comes from files or their store, and not from the arguments of a call."""
    return re.search(rf"{DENIED}|{UNREACHABLE}|{SIGNS}|LanceError\(IO\)", str(error)) is not None


def may_pass(error: BaseException) -> bool:
    """Say whether an error is one of the store or the process, and not one of the table."""
    stopped = isinstance(error, KeyboardInterrupt | SystemExit | MemoryError)
    return stopped or re.search(f"{DENIED}|{UNREACHABLE}", str(error)) is not None


def blames_index(error: BaseException) -> bool:
    """Say whether the error of a query is its index's fault, given that the data could be read."""
    text = str(error)
    if re.search(r"Not found: \S*/tokens\.lance", text):  # Lance takes unreadable full text for an early format
        return True
    if isinstance(error, KeyboardInterrupt | SystemExit | MemoryError) or re.search(PASSING, text):
        return False
    return "LanceError(IO)" not in text or re.search(f"{UNDECODABLE}|{CUT_OFF}|{PANICKED}", text) is not None
