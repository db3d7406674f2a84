"""Tells from file times whether damage is what a power cut leaves. Only that may be given up without asking.

A crash leaves the files of the last writes without their bytes. It removes none, and changes none afterwards.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from engine.damage.structure import File
from engine.damage.versions import History
from engine.integrity.survey import Survey
from engine.lancelib.files import LocalStore
from engine.lancelib.manifest import HINT

UNSYNCED = 60  # seconds before a crash in which written files may not have reached the disk
SKEW = 10  # seconds by which the times of one commit may differ
COPYING = 3600  # seconds after a copied file within which another may belong to the same copy


def explains(survey: Survey, history: History, files: Iterable[File]) -> bool:
    store = survey.roots.own
    if not isinstance(store, LocalStore) or not history.manifests:
        return False
    last = last_write(store, history)
    copied = copied_at(store, history)
    for file in files:
        if file.path in survey.past.crashed:  # an interrupted repair has removed the signs
            continue
        committed = first_needed(survey, file)
        if file.path in survey.past.confirmed or store.created(file.path) > committed:
            return False
        if store.modified(file.path) > committed + SKEW:  # other damage, which a crash has followed
            return False
        damage = survey.damages.get(file)
        if file.root != store.uri or (damage and damage.decoded) or store.created(file.path) < copied + COPYING:
            return False
        written = store.created(file.path) if file.kind == "tag" else last  # a tag is no commit
        if not last - UNSYNCED <= store.modified(file.path) <= written + SKEW:
            return False
    return True


def last_write(store: LocalStore, history: History) -> float:
    """Return the earliest of the last commit's times, since later damage changes some of them."""
    newest = max(history.manifests)
    path = history.manifests[newest].path
    times = [store.created(path), store.modified(path)]
    if history.hint == newest:
        times.append(store.modified(history.prefix + HINT))
    if newest not in history.staged and (version := history.at(newest)):
        times.append(version.manifest.committed)
    return min(times)


def copied_at(store: LocalStore, history: History) -> float:
    """Return when a data file last arrived after its own commit, which only a copy does, or else 0."""
    version = history.last_stored()
    if not version:
        return 0
    files = [file for fragment in version.fragments.values() for file in version.data_files(fragment)]
    arrived = max((store.created(file.path) for file in files if file.root == store.uri), default=0)
    return arrived if arrived > version.manifest.committed else 0


def first_needed(survey: Survey, file: File) -> float:
    """Return when a data or deletion file was committed, or infinity if no whole manifest tells."""
    use = survey.uses.get(file)
    if not use or file.kind not in ("data", "deletion"):
        return math.inf
    first = use.history.at(use.history.first(file, use.fragment, use.version))
    return first.manifest.committed if first and first.number not in use.history.staged else math.inf
