"""Writes and tests the data files, deletion files and indexes of the new versions. No manifest names them yet."""

from __future__ import annotations

import uuid
from collections.abc import Iterable

from engine.damage.structure import File
from engine.erasure.commits import parents_of, with_parents
from engine.job import Job
from engine.lancelib import deletions, disk, errors, manifest, protobuf
from engine.lancelib.manifest import Flags, ManifestFile, StoredSegment
from engine.lancelib.private import data_path, encoded_bitmap
from engine.maintenance import rebuilds
from engine.message import Reason
from engine.outcome import Failure, Outcome, Refusal
from engine.readback import rows
from engine.redaction import manifests
from engine.redaction.datafiles import DataFile, folder_of
from engine.redaction.indexes import StandIn, StandIns
from engine.redaction.matches import files_of
from engine.redaction.record import State, digest
from engine.redaction.survey import Change, Survey, place_of
from engine.redaction.versions import Offsets, Version


class Rewrite:
    """The new files of one job. A later round uses those of the earlier ones."""

    def __init__(self, job: Job, state: State) -> None:
        self.fresh: set[str] = set()  # the paths of the copies, and the ids of the segments
        self.needed: set[str] = set()  # the paths of all files that it has made
        self.stand_ins = StandIns(job, self._announce)
        self._job = job
        self._files = job.table.files
        self._state = state
        self._copies: dict[tuple[File, str], tuple[str, int]] = {}  # the name and the size, by the file and the branch
        self._masks: dict[tuple[str, int, bytes], bytes] = {}  # by the branch, the fragment and its deleted rows
        self._read: set[tuple[File, int]] = set()  # the fields of copies that Lance has read as a part of a table

    def run(self, survey: Survey) -> dict[Change, ManifestFile]:
        """Return the new manifest of each version that changes."""
        self._copy_files(survey)
        changes = [change for change in survey.changes if change.is_needed()]
        self._write_masks((c.version, n, c.deleted(n)) for c in changes for n in c.lost if not c.is_emptied(n))
        made = {}
        for done, change in enumerate(changes):
            self._job.supervisor.progress("rewriting versions", done, len(changes), "versions")
            made[change] = manifests.repacked(self._with_indexes(change, self._with_rows(change)))
        self.fresh |= self.stand_ins.built.keys()
        self.needed |= self.stand_ins.files
        self._state.built |= self.stand_ins.built
        return made

    def _announce(self, paths: list[str]) -> None:
        self._job.own.update(paths)
        self._state.drafts += paths
        self._state.save(self._job.table)

    def _copy_files(self, survey: Survey) -> None:
        """An earlier attempt may have given some versions a copy already. The others get the same one."""
        missing = {}
        for file, prefix in survey.copies():
            key = digest(f"{file.root}/{file.path} {prefix} ".encode() + encoded_bitmap(survey.blanks[file]))
            path = self._state.copies.get(key, "")
            if path in self.fresh or survey.is_used(File(survey.tree.table.uri, path, "data")):
                self._note(file, prefix, path, self._files.size(path) or 0)
            else:
                missing[file, prefix] = key, f"{prefix}data/{uuid.uuid4().hex}.lance"
        self._announce([path for _, path in missing.values()])
        for done, ((file, prefix), (key, path)) in enumerate(missing.items()):
            self._job.supervisor.progress("copying data files", done, len(missing), "files")
            self._note(file, prefix, path, self._copy(survey, file, path))
            self._state.copies[key] = path
        self._state.save(self._job.table)

    def _note(self, file: File, prefix: str, path: str, size: int) -> None:
        self._copies[file, prefix] = path.rpartition("/")[2], size
        self.fresh.add(path)
        self.needed.update([path, *self._files.under(folder_of(path))])

    def _copy(self, survey: Survey, file: File, path: str) -> int:
        table, source, blank = self._job.table, survey.open(file), survey.blanks[file]
        disk.require(table.uri, source.size)
        source.copy(self._files, path, blank, survey.dead)
        copy = DataFile(self._files, File(table.uri, path, "data"))
        if difference := source.difference(copy, blank):
            raise failed_test(f"the copy of {file.path}", difference)
        self._job.count(files_rewritten=1, bytes_written=copy.size + self._files.folder_size(folder_of(path)))
        return copy.size

    def fragment(self, change: Change, number: int, deleted: Offsets) -> bytes:
        """Return a fragment of a version with its new files, and with some deleted rows."""
        version = change.version
        made = self._masked(version, number, deleted)
        for file, described in zip(version.data_files(number), version.described.fragments[number].files, strict=True):
            prefix = place_of(file, version)
            if copy := self._copies.get((file, prefix)):
                made = manifests.with_file(made, data_path(described), *copy, version.base_of(prefix))
        return made

    def _masked(self, version: Version, number: int, deleted: Offsets) -> bytes:
        fragment = version.fragments[number]
        if deleted == version.deleted(number):
            return fragment
        self._write_masks([(version, number, deleted)])
        mask = self._masks[version.prefix, number, encoded_bitmap(deleted)]
        return protobuf.ordered(protobuf.replaced(fragment, {manifest.DELETIONS: mask}))

    def _write_masks(self, wanted: Iterable[tuple[Version, int, Offsets]]) -> None:
        """Write the deletion files of some fragments. Versions with the same deleted rows share one."""
        missing = {}
        for version, number, deleted in wanted:
            content = encoded_bitmap(deleted)
            if (version.prefix, number, content) not in self._masks:
                read = version.stored.version % manifest.DETACHED
                masked, path = deletions.with_new_file(version.fragments[number], read, len(deleted))
                (self._masks[version.prefix, number, content],) = protobuf.repeated(masked, manifest.DELETIONS)
                missing[version.prefix + path] = content
        if missing:
            self._announce(list(missing))
            list(self._files.each(list(missing), lambda path: self._files.write(path, missing[path])))
            self.needed.update(missing)

    def _with_rows(self, change: Change) -> Version:
        old = change.version
        if not change.fragments:
            return old
        staying = sorted(number for number in change.fragments if not change.is_emptied(number))
        fragments = {number: fragment for number, fragment in old.fragments.items() if number not in change.fragments}
        fragments |= {number: self.fragment(change, number, change.deleted(number)) for number in staying}
        new = Version(old.tree, old.path, manifests.with_fragments(old.stored, fragments))
        if new.described.ds.count_rows() != old.described.ds.count_rows() - change.rows:
            raise failed_test(str(old), "it has another number of rows")
        for number in staying:
            self._read_back(change, new, number)
        return new

    def _read_back(self, change: Change, new: Version, number: int) -> None:
        """Each copy was compared in full. This shows that Lance also finds its columns and blobs through the table."""
        copied = [(file, fields) for file, fields in files_of(new, number) if file.path in self.fresh]
        unread = {(file, field) for file, fields in copied for field in fields} - self._read
        touched = with_parents({field for _, field in unread if field >= 0}, parents_of(new.stored))
        columns = [column for column in new.described.ds.lance_schema.fields() if column.id() in touched]
        if not columns:
            return
        old = change.version
        size = sum(file.size or 0 for file in old.data_files(number))
        size += sum(old.tree.sizes_beside.get(folder_of(file.path), 0) for file in old.data_files(number))
        width = size // old.described.fragments[number].physical_rows + 1
        before = old.open({number: self._masked(old, number, change.deleted(number))})
        after = new.open({number: new.fragments[number]})
        sources, copies = rows.Rows.of(before, [number], width), rows.Rows.of(after, [number], width)
        try:
            difference = rows.difference(sources, copies, columns, sampled=True)
        except (OSError, ValueError) as error:
            if errors.about_storage(error):
                raise
            difference = f"it cannot be read: {errors.brief(error)}"
        if difference:
            raise failed_test(f"fragment {number} of {old}", difference)
        self._read |= unread

    def _with_indexes(self, change: Change, version: Version) -> ManifestFile:
        found: dict[str, StandIn | None] = dict.fromkeys(change.dropped)
        for name in (name for name in change.indexes if name not in change.dropped):
            try:
                found[name] = self.stand_ins.make(version, name)
            except rebuilds.ObstacleError as error:
                why = f"{name} of {version} cannot be rebuilt: {error}"
                cure = "drop that index, or delete that tag or branch"
                raise Refusal(Reason.NOT_ERASED, why, cure) from error
            except rebuilds.OvertakenError as error:  # nobody else writes to the clone, so its commit has failed
                raise Failure(Outcome.FAILED, f"{name} was not rebuilt: {error.__cause__}", retry=True) from error
        return with_stand_ins(version, found)


def with_stand_ins(version: Version, found: dict[str, StandIn | None]) -> ManifestFile:
    """Replace some indexes of a version. One without a stand-in is dropped."""
    entries = [entry for entry in version.stored.index_entries() if StoredSegment.parse(entry).name not in found]
    flags = Flags()
    for stand_in in filter(None, found.values()):
        entries += stand_in.entries_in(version)
        flags |= stand_in.flags
    return version.stored.with_index_entries(entries).with_flags(version.stored.flags | flags)


def failed_test(what: str, why: str) -> Failure:
    failure = Failure(Outcome.REJECTED, f"{what} has failed its test: {why}")
    return failure.then("write the rows into a new table, and report this with the table's schema")
