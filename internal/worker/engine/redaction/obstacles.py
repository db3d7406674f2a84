"""Names what rules an erasure out, before any work."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

from engine.damage import misread
from engine.damage.structure import File
from engine.erasure.remnants import lasting
from engine.job import Job
from engine.lancelib import disk, forks, managed, manifest
from engine.lancelib.manifest import ManifestFile
from engine.lancelib.table import Table, own_bases
from engine.maintenance.obstacles import NEWER_LANCE
from engine.message import TABLE, Message, Reason, lancemaster
from engine.outcome import Failure, Refusal
from engine.redaction import indexes
from engine.redaction.matches import LACKS_COLUMN
from engine.redaction.survey import Survey, segments_of
from engine.redaction.versions import MANIFEST, Version
from engine.report import some
from engine.safety import memwal, units
from engine.safety.plan import Plan

INNER_TABLE = re.compile(r"(?!tree/|_)(.+)/_versions/\d+\.manifest")
REWRITE_ROWS = "write the rows into a new table"


def find(job: Job, survey: Survey, plan: Plan) -> list[Message]:
    """Return the obstacles. An old version does without an index that cannot be rebuilt, which the survey gets told."""
    return [
        *of_table(job, survey, plan),
        *of_filter(survey),
        *of_files(survey),
        *of_bases(survey),
        *of_clones(job, survey),
        *of_indexes(job, survey),
    ]


def named(versions: Iterable[Version]) -> str:
    """Name the tags and branches first, since people know those."""
    ordered = sorted(dict.fromkeys(versions), key=lambda version: not version.names)
    return some([name for version in ordered for name in list(map(str, version.names)) or [str(version)]], 5)


def of_table(job: Job, survey: Survey, plan: Plan) -> Iterator[Message]:
    if job.table.through_dynamodb:
        yield lasting("DynamoDB has the size of each manifest, so none can be rewritten", REWRITE_ROWS)
    if plan.logs or any(s.name == memwal.NAME for c in survey.changes for s in c.version.described.segments):
        yield lasting("the table has a MemWAL, whose rows are in no version", "merge and drop it first")
    if late := plan.ask("evidence")["evidence"]["open"]:
        what = f"a compaction has overtaken the delete of version {late[0]['version']}, whose repair needs old rows"
        yield Message(Reason.NOT_ERASED, what, "apply it or give it up with", lancemaster("repair", TABLE))


def of_filter(survey: Survey) -> Iterator[Message]:
    if survey.unfit and len(survey.unfit) == len(survey.changes):
        head = next((version for version in survey.unfit if version.is_head), survey.changes[-1].version)
        why = "the filter is not valid, or compares a column with a value of another type"
        if survey.unfit[head] == LACKS_COLUMN:
            why = f"the filter names a column that the table lacks; it has {some(head.described.ds.schema.names, 20)}"
        raise Refusal(Reason.INVALID, why, "correct it; in Lance's SQL, texts stand in single quotes")
    by_reason = defaultdict(list)
    for version, why in survey.unfit.items():
        by_reason[why].append(version)
    for why, versions in by_reason.items():
        is_named = any(version.names for version in versions)
        other = "delete that tag or branch" if is_named else "add --ignore-rules, so that no retention keeps it"
        cure = f"filter by a column that every version has, such as the key, or {other}"
        yield lasting(f"no row can be chosen in {named(versions)}, which {why}", cure)


def of_files(survey: Survey) -> Iterator[Message]:
    if survey.legacy:
        yield lasting(f"the rows of {named(survey.legacy)} are in files of the legacy format", REWRITE_ROWS)
    overlaid = []
    misreadings: dict[str, list[Version]] = defaultdict(list)
    for change in survey.changes:
        version = change.version.described
        fragments = [version.fragments[number] for number in change.fragments]
        if any(fragment.overlays for fragment in fragments):
            overlaid.append(change.version)
        if change.copied and misread.is_possible(version.ds):
            wrong, what = misread.fragments(version, fragments, version.ds.lance_schema.fields())
            misreadings[what] += [change.version] if wrong else []
    if overlaid:
        yield lasting(f"the rows of {named(overlaid)} have overlay files", "compact the table, and delete older tags")
    for what, versions in misreadings.items():
        if versions:
            yield lasting(f"the files of {named(versions)} cannot be copied: our Lance misreads {what}", NEWER_LANCE)


def of_bases(survey: Survey) -> Iterator[Message]:
    """The source of a clone is a table of its own. Nothing deletes in a base that is only a place for files."""
    tree = survey.tree
    roots = {file.root for file in survey.blanks if not tree.is_own(file)}
    here = {managed.name_of(path) for path in tree.files if path.endswith(".blob")}
    has_blobs_elsewhere = not here.issuperset(survey.blobs)
    found = set()
    for version in {tuple(forks.bases(c.version.stored).items()): c.version for c in survey.changes}.values():
        ds = version.described.ds
        bases = {n: tree.roots.split(base.path)[0] for n, base in ds.base_paths().items()}
        if has_blobs_elsewhere or roots.intersection(bases.values()):
            own = {bases[number] for number in own_bases(tree.table, ds)} - {tree.table.uri}
            found |= own if has_blobs_elsewhere else own & roots
    if found:
        yield lasting(f"the rows have files in the base {some(sorted(found))}, outside of the table", REWRITE_ROWS)


def of_clones(job: Job, survey: Survey) -> Iterator[Message]:
    tree = survey.tree
    inner = {f"{job.table.uri}/{found[1]}" for found in map(INNER_TABLE.fullmatch, tree.files) if found}
    going = {unit_of(file) for file in (*survey.doomed(), *survey.replaced()) if tree.is_own(file)}
    changed = {c.version.stored.version for c in survey.changes if not c.version.prefix and (c.fragments or c.indexes)}
    found = []
    for uri in sorted(inner.union(job.erasure.clones if job.erasure else ())):
        used = units_of(Table(uri, job.table.options), managed_blobs=bool(survey.blobs))
        if changed.intersection(job.request.keep_versions) if used is None else going & used:
            found.append(str(disk.local(uri) or uri))
    if found:
        cure = "run this again once the same filter has erased them from the clone, or once that is deleted"
        yield lasting(f"the clone or permutation {some(found)} uses files with these rows", cure)


def unit_of(file: File) -> str:
    return units.unit("/".join(file.path.split("/")[-2:]))


def units_of(clone: Table, *, managed_blobs: bool) -> set[str] | None:
    """Return what the versions of a clone name, or None if that does not tell all that it uses."""
    used: set[str] = set()
    has_bases = False
    try:
        for path in filter(MANIFEST.fullmatch, clone.files.under("_versions") + clone.files.under("tree")):
            stored = ManifestFile(clone.files.content(path) or b"")
            if managed_blobs and stored.flags.reader & manifest.MANAGED_BLOBS:
                return None
            has_bases |= bool(forks.bases(stored))
            used |= units.stored_units(clone, path)
    except (Failure, LookupError, OSError, RuntimeError, TypeError, ValueError):  # the job's key may not reach it
        return None
    return used if has_bases else None  # a permutation has only row ids


def of_indexes(job: Job, survey: Survey) -> Iterator[Message]:
    known: dict[str, str] = {}  # by the first segment
    for change in survey.changes:
        for name in change.indexes:
            first = next(segment.id for segment in segments_of(change.version) if segment.name == name)
            if first not in known:
                known[first] = indexes.obstacle(job, change.version, name)
            if known[first]:
                change.dropped[name] = known[first]
        for name, why in change.dropped.items() if change.version.is_head else ():
            what = f"{name} of {change.version} may have the rows, and cannot be rebuilt: {why}"
            cure = "drop it, erase, and create it again"
            drop = () if change.version.prefix else lancemaster("index", "drop", TABLE, name)
            yield Message(Reason.NOT_ERASED, what, cure, drop)
