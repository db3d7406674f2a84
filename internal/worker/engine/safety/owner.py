"""Creates the files of a local table so that its owner can use them.

They have their owner and mode from the start. Changing them afterwards would miss those of a job that is killed.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import pwd
import signal
import stat
import struct
import sys
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

from engine.lancelib.disk import local
from engine.message import Reason
from engine.outcome import Refusal

PR_SET_PDEATHSIG = 1
ACL_USER, ACL_GROUP, RWX = 2, 8, 7


@contextlib.contextmanager
def adopted(uri: str, creates: bool) -> Iterator[None]:
    """Write as the application does, or fail. Its _versions folder shows its user, group and umask."""
    table = local(uri)
    if table is None or not (table / "_versions").is_dir():
        yield
        return
    model = (table / "_versions").stat()
    if os.geteuid() == 0:
        check_links(table)
    with contextlib.ExitStack() as undo:
        undo.callback(os.umask, os.umask(~model.st_mode & 0o077))
        if os.geteuid() == 0:
            undo.callback(become, 0, os.getegid())
            impersonate(model)
        if creates:
            check_creates(uri)
        yield


def check_creates(uri: str) -> None:
    """Refuse to create files in a table whose owner could not use them."""
    table = local(uri)
    if table is None:
        return
    model = (table / "_versions").stat()
    if model.st_uid not in (0, os.geteuid()) and not shared(table, model):
        raise Refusal(
            Reason.FILE_OWNER,
            f"the table belongs to user {model.st_uid}, who could not use files of this worker (user {os.geteuid()})",
            "run the worker as that user, or share the table through a group of both: "
            "chgrp -R, then chmod g+rwxs on its folders",
        )


def check_links(table: Path) -> None:
    """Keep a user from leading root to the files of another, with a link to the table or in it."""
    for path in (*table.parents, table, *table.iterdir()):
        with contextlib.suppress(FileNotFoundError):
            link = path.lstat()
            if stat.S_ISLNK(link.st_mode) and link.st_uid not in (0, path.stat().st_uid):
                raise Refusal(
                    Reason.FILE_OWNER,
                    f"root does not follow the link {path} of user {link.st_uid} to the files of another user",
                    "if it is meant so, give it to root",
                    ("chown", "-h", "root", str(path)),
                )


def impersonate(model: os.stat_result) -> None:
    """Become the owner, unless this process would lose its own files then; see keepCapabilities in the worker."""
    group, folder = os.getegid(), tempfile.gettempdir()
    try:
        become(model.st_uid, model.st_gid)
        for needed in (folder, sys.prefix, sys.base_prefix):
            os.scandir(needed).close()
    except OSError:
        become(0, group)


def become(user: int, group: int) -> None:
    if (user, group) == (os.geteuid(), os.getegid()):
        return
    os.seteuid(0)
    os.setegid(group)
    os.seteuid(user)
    if sys.platform == "linux":  # a change of user clears the request to be killed with the worker
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))


def shared(table: Path, model: os.stat_result) -> bool:
    """Say whether the owner can write in the folders that this process makes. Only a trial tells: mounts map users."""
    for parent in filter(Path.is_dir, (table, table / "_indices", table / "_versions", table / "data")):
        trial = parent / f".tmp{uuid.uuid4().hex}"
        try:
            trial.mkdir()
        except PermissionError:
            return False
        try:
            if not writable(trial, model.st_uid, groups_of(model)):
                return False
        finally:
            trial.rmdir()
    return True


def groups_of(model: os.stat_result) -> list[int]:
    try:
        user = pwd.getpwuid(model.st_uid)
    except KeyError:  # a user of another container or machine
        return [model.st_gid]
    return os.getgrouplist(user.pw_name, user.pw_gid)


def writable(folder: Path, user: int, groups: list[int]) -> bool:
    made = folder.stat()
    needed = stat.S_IRWXU if made.st_uid == user else stat.S_IRWXG if made.st_gid in groups else stat.S_IRWXO
    grants = {(ACL_USER, RWX, user), *((ACL_GROUP, RWX, group) for group in groups)}
    return made.st_mode & needed == needed or not grants.isdisjoint(acl(folder))


def acl(folder: Path) -> list[tuple[int, ...]]:
    """Read the POSIX ACL of a folder: kind, permissions and id of each entry."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            return list(struct.iter_unpack("<HHI", os.getxattr(folder, "system.posix_acl_access")[4:]))
    return []
