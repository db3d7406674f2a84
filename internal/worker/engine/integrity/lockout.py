"""Finds a feature flag with which a commit of ours has locked the application out."""

from __future__ import annotations

import itertools

from engine.damage.versions import Version
from engine.integrity.manifests import Rewritten, application
from engine.job import Job
from engine.lancelib.history import LOOK_BACK
from engine.lancelib.manifest import Flags
from engine.safety import flags


def symptom(job: Job, head: Version) -> str:
    if not flags.lockout(job, head.manifest.flags):
        return ""
    written = application(head)
    found = flags.lockout(job, head.manifest.flags - (written.manifest.flags if written else Flags()))
    if not found:
        return ""
    who, harm, flag = found
    return f"the table is used with {who}, which can no longer {harm} it: version {head.number} has {flag}"


def cure(job: Job, head: Version) -> Rewritten | None:
    """Return the manifest without the flag, if an older version proves that its indexes need none."""
    for version in itertools.islice(head.history.before(head.number), LOOK_BACK):
        if {s.id for s in head.segments} <= {s.id for s in version.segments}:
            cured = head.manifest.without_flags(flags.needless(job, version.manifest.flags))
            if not flags.lockout(job, cured.flags):
                return Rewritten(cured, f"its own content, with the feature flags of version {version.number}")
    return None
