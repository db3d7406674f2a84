"""Under a deadline, what will keep removed values is named first, and its files are not rewritten for nothing."""

from __future__ import annotations

import json
import time
from datetime import datetime, timezone
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine.erasure import ledger
from engine.message import Severity
from engine.outcome import Outcome
from engine.tests.conftest import rows
from engine.tests.test_erasure import (  # noqa: F401  # the fixtures
    DAY,
    HIDING,
    clean,
    forget,
    having,
    indexed,
    no_waiting,
    remnants,
    rewrite,
    segments,
)
from engine.tests.test_maintenance import keep

CLONE = "s3://lake/copy.lance"


def clean_by_rule(uri: str, **more) -> dict:
    return clean(uri, {"within_ms": 30 * DAY, "clones": [CLONE] * bool(more.get("keep_versions"))}, **more)


def rewrite_by_rule(uri: str) -> dict:
    ended = rewrite(uri, others_json='{"unattended": true}')
    assert ended["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO), ended
    return ended


def stored(uri: str) -> set[Path]:
    return {*Path(uri).glob("data/*"), *Path(uri).glob("_indices/*")}


def tag(uri: str, name: str = "run", days: float | None = None) -> None:
    ds = lance.dataset(uri)
    ds.tags.create(name, ds.version)
    if days is not None:
        file = Path(uri, f"_refs/tags/{name}.json")
        expires = datetime.fromtimestamp(time.time() + days * 86_400, timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        file.write_text(json.dumps(json.loads(file.read_text()) | {"metadata": {"lancemaster.pin.expires": expires}}))


def finishes(uri: str, since: int) -> None:
    """The holder is gone. The removal comes back with its own time, and is erased."""
    assert clean_by_rule(uri)["figures"]["unwritten_since_ms"] == since
    rewrite_by_rule(uri)
    ended = clean_by_rule(uri)
    assert (remnants(ended), "unerased_since_ms" in ended["figures"], having(uri)) == ([], False, [])
    assert not {"spared", "roots"} & json.loads(Path(uri, ledger.PATH).read_text()).keys()


@pytest.mark.parametrize(
    ("holder", "named"),
    [
        ("tag", "the tag run"),
        ("pin", "the pin run"),
        ("branch", "the branch run"),
        ("clone", f"the clone or permutation {CLONE}"),
    ],
)
def test_a_holder_is_named_first_and_nothing_is_rewritten_until_it_is_gone(indexed, holder, named):  # noqa: F811
    ds = lance.dataset(indexed)
    if holder == "branch":
        ds.create_branch("run")
    elif holder != "clone":
        tag(indexed, days=90 if holder == "pin" else None)
    lent = {"keep_versions": [ds.version]} if holder == "clone" else {}
    forget(indexed)
    files = stored(indexed)

    first = clean_by_rule(indexed, **lent)
    rewrite_by_rule(indexed)
    later = clean_by_rule(indexed, **lent)

    since = first["figures"]["unwritten_since_ms"]
    assert remnants(first) == remnants(later) == [f"{named} may keep removed values"]
    assert (later["figures"]["unerased_since_ms"], later["figures"].get("unwritten_since_ms")) == (since, None)
    assert stored(indexed) == files
    assert not [path for path in having(indexed) if path.startswith(("_versions", "_transactions"))]
    if holder == "branch":
        ds.branches.delete("run")
    elif holder != "clone":
        ds.tags.delete("run")
    finishes(indexed, since)


def test_what_no_holder_keeps_is_erased_all_the_same(indexed):  # noqa: F811
    tag(indexed)
    tagged = [fragment.metadata.files for fragment in lance.dataset(indexed).get_fragments()]
    forget(indexed)
    since = clean_by_rule(indexed)["figures"]["unwritten_since_ms"]
    rewrite_by_rule(indexed)
    lance.dataset(indexed).insert(rows(50, 7000))
    keep(indexed, "OPTIMIZE")
    lance.dataset(indexed).delete("text = 'word7013 lance'")
    assert {path.partition("/")[0] for path in having(indexed, "word7013")} >= {"_indices", "_versions"}

    assert "unwritten_since_ms" in clean_by_rule(indexed)["figures"]
    said = rewrite_by_rule(indexed)["message"]
    ended = clean_by_rule(indexed)

    assert said.startswith("rewrote 1 fragment into 1; rebuilt id_idx; rebuilt text_idx; rebuilt vector_idx")
    assert [fragment.metadata.files for fragment in lance.dataset(indexed).get_fragments()[:3]] == tagged
    assert (having(indexed, "word7013"), ended["figures"].get("unwritten_since_ms")) == ([], None)
    assert remnants(ended) == ["the tag run may keep removed values"]
    lance.dataset(indexed).tags.delete("run")
    finishes(indexed, since)


def test_a_column_that_was_written_after_the_tag_is_erased_with_its_fragment(uri):
    tag(uri)
    lance.dataset(uri).add_columns({"later": "concat('late', text)"})
    forget(uri)
    clean_by_rule(uri)

    assert rewrite_by_rule(uri)["message"] == "rewrote 1 fragment into 1"

    assert remnants(clean_by_rule(uri)) == ["the tag run may keep removed values"]
    assert "spared" not in json.loads(Path(uri, ledger.PATH).read_text())


def test_a_tag_without_removed_values_is_not_named(uri):
    tag(uri)
    lance.dataset(uri).insert(rows(50, 7000))
    lance.dataset(uri).delete("id = 7013")

    assert remnants(clean_by_rule(uri)) == []
    assert rewrite_by_rule(uri)["message"] == "rewrote 1 fragment into 1"
    assert "unerased_since_ms" not in clean_by_rule(uri)["figures"]


def test_a_pin_that_expires_in_time_holds_no_rewrite_back(uri):
    tag(uri, days=10)
    forget(uri)

    assert remnants(clean_by_rule(uri)) == []
    assert rewrite_by_rule(uri)["message"] == "rewrote 1 fragment into 1"

    (notice,) = clean_by_rule(uri)["notices"]
    assert (notice.detail, notice.severity) == ("the pin run may keep removed values until it expires", Severity.NOTE)


def test_all_holders_share_the_message_that_a_status_keeps(uri):
    tag(uri)
    tag(uri, "loader", days=90)
    lance.dataset(uri).create_branch("trial")
    forget(uri)

    named = "the tag run and the pin loader and the branch trial may keep removed values"
    assert remnants(clean_by_rule(uri)) == [named]


@pytest.mark.parametrize("change", ["another compaction", "a gap", "a tag that went before the rewrite"])
def test_spared_values_are_never_forgotten(indexed, change):  # noqa: F811
    tag(indexed)
    forget(indexed)
    since = clean_by_rule(indexed)["figures"]["unwritten_since_ms"]
    if change != "a tag that went before the rewrite":
        rewrite_by_rule(indexed)
    ds = lance.dataset(indexed)
    ds.tags.delete("run")
    if change == "another compaction":
        ds.optimize.compact_files(materialize_deletions_threshold=0)
    elif change == "a gap":
        ds.insert(rows(5, 7000))
        ds.insert(rows(5, 8000))
        ds.cleanup_old_versions(retain_versions=1)
    else:
        assert rewrite_by_rule(indexed)["message"].startswith("rewrote 1 fragment into 1; rebuilt")
        assert (remnants(clean_by_rule(indexed)), having(indexed)) == ([], [])
        return

    finishes(indexed, since)


def test_a_person_rewrites_what_a_rule_has_spared(indexed):  # noqa: F811
    tag(indexed)
    forget(indexed)
    clean_by_rule(indexed)
    rewrite_by_rule(indexed)
    before = segments(indexed)

    assert rewrite(indexed)["message"].startswith("rewrote 1 fragment into 1; rebuilt")

    assert (segments(indexed) != before, remnants(clean(indexed))) == (True, ["the tag run may keep removed values"])


def test_values_under_nulls_in_a_held_file_wait_too(tmp_path):
    uri = str(tmp_path)
    lance.write_dataset(pa.table({"id": range(300), "value": HIDING["text"]}), uri, max_rows_per_file=100)
    tag(uri)
    lance.dataset(uri).delete("id = -1")
    since, files = clean_by_rule(uri)["figures"]["unwritten_since_ms"], stored(uri)

    rewrite_by_rule(uri)

    assert (remnants(clean_by_rule(uri)), stored(uri)) == (["the tag run may keep removed values"], files)
    lance.dataset(uri).tags.delete("run")
    finishes(uri, since)
