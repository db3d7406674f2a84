"""Files in an archive tier, such as S3 Glacier. They are not damaged, but cannot be read until they are restored."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace

from lance.fragment import FragmentMetadata

from engine.damage.structure import Damage, File, inspect
from engine.damage.versions import Version
from engine.lancelib import errors
from engine.lancelib.files import Store
from engine.message import Message, Reason, Severity

Decode = Callable[[list[FragmentMetadata]], dict[File, Damage]]


def in_the_way(paths: Collection[str]) -> Message:
    others = f" and {len(paths) - 1:,} more are" if len(paths) > 1 else " is"
    return Message(
        Reason.FILE_ARCHIVED, f"{min(paths)}{others} in an archive tier of the store", errors.RESTORE_ARCHIVED
    )


class Archive:
    """The archived files that a job has met. Its checks go on without them."""

    def __init__(self) -> None:
        self.paths: set[str] = set()  # as the store names them
        self.unread: set[File] = set()  # those files, and the data files of the rows that need one

    def notes(self, lead: str) -> list[Message]:
        """Name the files, if there are any. The lead says what was left undone."""
        return [replace(in_the_way(self.paths).after(lead), severity=Severity.NOTE)] if self.paths else []

    @contextlib.contextmanager
    def skipping(self, *files: File) -> Iterator[None]:
        """End a block that meets an archived file, and note the files that it has left unread."""
        try:
            yield
        except (OSError, RuntimeError, ValueError) as error:
            if not (path := errors.archived_file(error)):
                raise
            self.paths.add(path)
            self.unread.update(files)

    def is_cause_of(self, error: BaseException) -> bool:
        """Say whether an error was raised for an archived file, and note that."""
        if path := errors.archived_file(errors.first_cause(error)):
            self.paths.add(path)
        return bool(path)

    def inspect(self, store: Store, file: File) -> Damage | None:
        """Inspect a file. Of an archived one, only the size is checked."""
        with self.skipping(file):
            return inspect(store, file)
        return None

    def is_needed_by(self, version: Version, fragment: FragmentMetadata) -> bool:
        """Say whether a fragment is known to need an archived file."""
        return bool(self.unread) and not self.unread.isdisjoint(version.files_of(fragment))

    def decode(self, version: Version, fragments: list[FragmentMetadata], decode: Decode) -> dict[File, Damage]:
        """Decode the fragments that can be read. Only this shows an archived blob."""
        online = [fragment for fragment in fragments if not self.is_needed_by(version, fragment)]
        with self.skipping():
            return decode(online)
        found: dict[File, Damage] = {}
        for fragment in online:
            with self.skipping(*version.data_files(fragment)):
                found |= decode([fragment])
        return found
