"""The steps that damage files, bring them back, or let time pass.

The engine tells a crash from other damage by file times. Those that must not look like a crash are a day off, so that
no verdict depends on the speed of the machine.
"""

import os
import shutil
import time
import uuid
from datetime import datetime
from pathlib import Path
from random import Random
from typing import cast

import lance

from robustness import reading
from robustness.model import AWAY, BRANCH, CRASH, ORIGINAL, Incident
from robustness.steps import Trait, only_if, only_with, step
from robustness.steps.files import copy
from robustness.table import BRANCHES, DAY, FOLDERS, Table, of_kind, tag_file

DERIVED = 5  # the version of the UUIDs of our transactions


@step(Trait.LOCAL)
def crash(table: Table, writes: int, kinds: str, how: str) -> None:
    """Lose the contents of some kinds of files of the last writes. Their names and times stay."""
    lost = table.model.unsynced[-writes:]
    files = []
    synced_rows = table.model.rows
    for write in lost:
        files += of_kind(write.files, *(FOLDERS if kinds == "all" else kinds.split("+")))
        synced_rows &= write.before.rows
    begin(table, Incident(CRASH, files, synced_rows, [write.before.schema for write in lost]))
    for file in files:
        path = table.path / file
        spoil(path, how, path.stat().st_mtime)


@step(Trait.EVENT)
def damage(table: Table, kinds: str, backs: int | str, how: str, when: str) -> None:
    """Damage one file of each kind, counted from the newest, or all of them for 0. A column stands for its index.

    Their time is "now", a day "later", or long before the last write, as when a disk fails "silently".
    """
    chosen = []
    for kind, back in zip(kinds.split("+"), map(int, str(backs).split("+")), strict=True):
        files = [file for file in candidates(table, kind) if (table.path / file).exists()]
        chosen += files[-back:][:1] if back else files
    hinted = when == "now" and any(table.path.glob("_versions/*hint*"))
    if how == "missing" and (kinds == "tag" or (kinds == "manifest" and not hinted)):  # as after a deliberate delete
        how = "empty"
    begin(table, Incident("later damage", chosen))
    modified = time.time() + (0 if when == "now" else DAY)
    if when == "silently" and kinds not in ("manifest", "tag"):
        modified = min(path.stat().st_mtime for path in table.path.rglob("*")) - DAY
    for file in chosen:
        spoil(table.path / file, how, modified)


def candidates(table: Table, kind: str) -> list[str]:
    model = table.model
    if kind not in FOLDERS:
        return reading.index_files(table.open(), table.path, f"{kind}_idx")
    files = [*model.versions[model.version].files, *table.manifests().values(), *map(tag_file, model.tags)]
    # Lance's own cleanup removes the transaction of an old version that a branch keeps, so that is no damage.
    numbers = table.manifests().keys() - model.origins(BRANCH) | {model.version}
    transactions = sorted(table.transactions_of(numbers), key=lambda file: int(Path(file).name.partition("-")[0]))
    return of_kind(files + transactions, kind)


@step(Trait.EVENT)
def damage_compacted(table: Table, kinds: str, how: str) -> None:
    """Damage some kinds of files of a compaction that has made the newest version. Its sources have the same rows."""
    number = table.newest()
    only_if({number - 1, number} <= set(table.manifests()) and not table.model.originals)
    only_if(isinstance(reading.operation(table.open(), number), lance.LanceOperation.Rewrite))
    added = sorted(table.files_of(number) - table.files_of(number - 1))
    files = of_kind([*added, table.manifests()[number], *table.transactions_of([number])], *kinds.split("+"))
    incident = Incident("later damage", files)
    begin(table, incident)
    incident.lossless = True
    for file in files:
        spoil(table.path / file, how, time.time() + DAY)


@step(Trait.EVENT)
def damage_origin(table: Table, how: str) -> None:
    """Damage the manifest of the version that the newest fork was made from."""
    forks = table.model.forks
    manifest = only_with(table.manifests().get(forks[-1].origin) if forks else None)
    begin(table, Incident("later damage", [manifest]))
    spoil(table.path / manifest, how, time.time() + DAY)


@step(Trait.EVENT)
def damage_branch(table: Table, kind: str, how: str) -> None:
    """Damage the newest branch's file in _refs, or the manifest or the data file of its last write."""
    branches = table.model.forks_of(BRANCH)
    only_if(branches)
    branch = branches[-1]
    folder = f"{BRANCHES}/{branch.name}"
    if kind == "ref":
        files = [f"_refs/branches/{branch.name.replace('/', '%2F')}.json"]
    elif kind == "manifest":  # without the first one, which no write has made
        files = list(table.manifests(folder).values())[1:]
    else:
        named = of_kind(reading.files(table.open(branch), table.path / folder), "data")
        files = [f"{folder}/{file}" for file in named if (table.path / folder / file).exists()]
    incident = Incident("later damage", files[-1:])
    begin(table, incident)
    incident.lossless = kind != "data"
    spoil(table.path / files[-1], how.replace("missing", "empty"), time.time() + DAY)


@step(Trait.LOCAL)
def half_copy(table: Table, count: int, how: str) -> None:
    """Replace the table by a copy that is made a day later, and whose last data files are not complete."""
    model = table.model
    files = of_kind(model.versions[model.version].files, "data")[-count:]
    begin(table, Incident("a half-done copy", files))
    backdate_commits(table)
    copy(table)
    for file in files:
        spoil(table.path / file, how, time.time())


def backdate_commits(table: Table) -> None:
    """Move the timestamp inside each manifest a day back."""
    manifests = table.manifests()
    for version in lance.dataset(table.path).versions():
        path = table.path / manifests[version["version"]]
        seconds = int(cast(datetime, version["timestamp"]).timestamp())
        path.write_bytes(path.read_bytes().replace(seconds_field(seconds), seconds_field(seconds - DAY)))


def seconds_field(seconds: int) -> bytes:
    """Encode the first field of a protobuf Timestamp, a varint of five bytes."""
    groups = [seconds >> shift & 0x7F | 0x80 for shift in (0, 7, 14, 21)]
    return bytes([0x08, *groups, seconds >> 28])


@step(Trait.LOCAL)
def data_away(table: Table) -> None:
    only_if(table.model.rows and not (table.path / "data").is_symlink())
    begin(table, Incident(AWAY, of_kind(table.files(), "data")))
    shutil.rmtree(table.path / "data")


@step(Trait.WHILE_DAMAGED)
def files_back(table: Table) -> None:
    """End the incident without a repair: the copy completes, or the disk is mounted again."""
    model = table.model
    incident = only_with(model.incident)
    only_if(not incident.touched)
    for file in incident.files:
        path = table.path / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(incident.originals[file])
    model.incident = None
    if table.driver.master:  # it leaves the table alone until a verification has passed
        table.driver.verify(table)


@step(Trait.WHILE_DAMAGED | Trait.LOCAL)
def age(table: Table, days: int) -> None:
    """Let time pass. Files of later damage stay ahead, since the birth time of a manifest cannot be moved."""
    cleans_itself = ("config", "lance.auto_cleanup.interval") in table.model.schema
    only_if(not (cleans_itself and table.model.forks_of(ORIGINAL)))  # a write would delete the original's files
    for path in [*table.path.parent.rglob("*"), *table.aside.rglob("*")]:
        modified = path.stat().st_mtime
        if modified < time.time() + DAY / 2:
            os.utime(path, (modified, modified - days * DAY))


def begin(table: Table, incident: Incident) -> None:
    """Start an incident, and add all whole files to the backup copy."""
    only_if(incident.files)
    model = table.model
    for file, content in table.contents().items():
        if file in incident.files:
            incident.originals[file] = content
            model.originals.setdefault(file, content)
        if of_kind([file], "manifest", "transaction") or not table.is_damaged(file):
            (table.backup / file).parent.mkdir(parents=True, exist_ok=True)
            (table.backup / file).write_bytes(content)
    incident.lossless = is_redundant(table, incident.files)
    model.incident = incident
    table.log += [f"    {file}" for file in incident.files]


def is_redundant(table: Table, files: list[str]) -> bool:
    """Say whether the rows follow from other files. A manifest needs its transaction and the version before it."""
    if of_kind(files, "data", "deletion"):
        return False
    manifests = table.manifests()
    if manifests[max(manifests)] not in files:
        return True
    if of_kind(files, "transaction") or not table.transactions_of([table.model.version]):
        return False
    before = [number - 1 for number, file in manifests.items() if file in files]
    return all(number in manifests and not is_placeholder(table, number) for number in before)


def is_placeholder(table: Table, number: int) -> bool:
    """Say whether a repair has put a restore of its own in the place of a damaged manifest. Its ids are not random."""
    if not table.is_damaged(table.manifests()[number]):
        return False
    made = table.open().read_transaction(number)
    if not made or not isinstance(made.operation, lance.LanceOperation.Restore):
        return False
    return uuid.UUID(made.uuid).version == DERIVED


def spoil(path: Path, how: str, modified: float) -> None:
    if how == "missing":
        path.unlink()
        return
    size = path.stat().st_size
    os.truncate(path, {"cut": size // 2, "torn": Random(size).randrange(1, max(size - 1, 2))}.get(how, 0))
    if how == "zeroed":
        os.truncate(path, size)
    os.utime(path, (modified, modified))
