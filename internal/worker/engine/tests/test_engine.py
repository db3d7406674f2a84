"""Tests of the engine against pylance itself, on local tables. Run: python -m pytest internal/worker/engine"""

from __future__ import annotations

import re
import shutil
import uuid
from datetime import timedelta

import lance
import pytest
from lance.commit import CommitConflictError

from engine import attempts, operations, selftest
from engine.indexes import create, verified
from engine.job import Job
from engine.lancelib.kinds import KINDS
from engine.outcome import Outcome
from engine.protocol import Supervisor
from engine.request import SelfTest, decode
from engine.tests.conftest import ROWS, intercept_commits, rows


class Others(Supervisor):
    """A supervisor that lets others work on the table after the build and before the commit."""

    def __init__(self, *work):
        self.work, self.rounds = list(work), 1

    def ready(self) -> None:
        if self.work:
            self.work.pop(0)()

    def again(self) -> None:
        self.rounds += 1

    def memory(self, need: int) -> None:
        self.need = need


def request(uri: str, mutation: str = "CREATE", column: str = "id", kind: str = "BTREE", **more) -> dict:
    asked = {
        "mutation_type": mutation,
        "dataset_uri": uri,
        "index_name": "idx",
        "column_name": column,
        "index_type": kind,
    }
    asked |= {"admitted_dataset_version": lance.dataset(uri).version}
    return asked | {"job_uuid": str(uuid.uuid4()), "invocation_id": "i", "attempt": 1} | more


def run(asked: dict, *work) -> dict:
    return operations.run(asked, Others(*work))


def coverage(uri: str) -> list[int]:
    """Count the rows that each index of the name covers."""
    return [d.num_rows_indexed for d in lance.dataset(uri).describe_indices() if d.name == "idx"]


def append(uri: str) -> None:
    lance.write_dataset(rows(50, 10_000), uri, mode="append")


def compact(uri: str) -> None:
    lance.dataset(uri).optimize.compact_files()


@pytest.mark.parametrize(
    ("column", "kind", "properties", "query", "plan", "found"),
    [
        ("id", "BTREE", "", {"filter": "id = 5"}, "ScalarIndexQuery.*@idx", 1),
        ("meta.source", "BITMAP", "", {"filter": "meta.source = 's1'"}, "ScalarIndexQuery.*@idx", ROWS // 5),
        ("text", "INVERTED", "", {"full_text_query": "word5"}, r"\bMatchQuery", 1),
        ("text", "fts", '{"with_position":"true"}', {"full_text_query": "lance"}, r"\bMatchQuery", ROWS - ROWS // 50),
        ("vector", "IVF_PQ", '{"index_type":"IVF_PQ","metric":"cosine","num_sub_vectors":"4"}', None, "ANN.*idx", 3),
        ("vector", "IVF_PQ", "", None, "ANN.*idx", 3),
        ("vector", "IVF_FLAT", '{"num_partitions":"2"}', None, "ANN.*idx", 3),
        ("vector", "IVF_SQ", '{"metric":"dot"}', None, "ANN.*idx", 3),
        ("vector", "IVF_RQ", '{"num_bits":"1"}', None, "ANN.*idx", 3),
        ("vector", "IVF_HNSW_FLAT", "", None, "ANN.*idx", 3),
        ("vector", "IVF_HNSW_PQ", '{"m":"12","ef_construction":"40"}', None, "ANN.*idx", 3),
        ("vector", "IVF_HNSW_SQ", "", None, "ANN.*idx", 3),
        ("tags", "LABEL_LIST", "", {"filter": "array_has_any(tags, ['t3'])"}, "ScalarIndexQuery.*@idx", ROWS // 5),
        ("text", "NGRAM", "", {"filter": "contains(text, 'word5 ')"}, "ScalarIndexQuery.*@idx", 1),
        ("id", "ZONEMAP", "", {"filter": "id = 5"}, "ScalarIndexQuery.*@idx", 1),
        ("id", "BLOOMFILTER", "", {"filter": "id = 5"}, "ScalarIndexQuery.*@idx", 1),
    ],
)
@pytest.mark.long
def test_every_type_is_built_and_used(uri, column, kind, properties, query, plan, found):
    query = query or {"nearest": {"column": "vector", "q": [0.5] * 8, "k": 3}}
    asked = request(uri, column=column, kind=kind, properties_json=properties)
    ended = run(asked)
    assert ended["outcome"] == Outcome.DONE, ended
    ds = lance.dataset(uri)
    assert coverage(uri) == [ROWS]
    assert (
        ds.read_transaction(ended["version"]).uuid
        == ended["transaction"]
        == attempts.Attempts(Job(decode(asked), Supervisor())).ids[0]
    )
    scanner = ds.scanner(**query)
    assert re.search(plan, scanner.explain_plan())
    assert scanner.to_table().num_rows == found
    append(uri)
    assert run(request(uri, "REPLACE", column, kind))["outcome"] == Outcome.DONE
    assert coverage(uri) == [ROWS + 50]
    append(uri)
    lance.dataset(uri).optimize.optimize_indices()
    assert coverage(uri) == [ROWS + 100]


def test_a_build_says_how_much_memory_it_needs(uri):
    for column, kind, need in (
        ("vector", "IVF_FLAT", (300 << 20) + 4 * ROWS * 40),
        ("ID", "BTREE", 0),  # it spills
    ):
        others = Others()
        assert (
            operations.run(request(uri, column=column, kind=kind, index_name=column), others)["outcome"] == Outcome.DONE
        )
        assert others.need == pytest.approx(need, rel=0.001)


def test_others_append_and_delete_during_the_build(uri):
    def delete():
        lance.dataset(uri).delete("id < 100")

    ended = run(request(uri), lambda: (append(uri), delete()))
    assert ended["outcome"] == Outcome.DONE
    assert lance.dataset(uri).scanner(filter="id in (99, 100, 10001)").to_table().num_rows == 2


def test_a_build_that_loses_to_a_compaction_is_repeated(uri):
    others = Others(lambda: compact(uri))
    assert operations.run(request(uri), others)["outcome"] == Outcome.DONE
    assert (others.rounds, coverage(uri)) == (2, [ROWS])


def test_a_finished_index_survives_an_optimize(uri, monkeypatch):
    assert run(request(uri))["outcome"] == Outcome.DONE
    builds, build = [], verified.build
    monkeypatch.setattr(verified, "build", lambda *args: builds.append(args) or build(*args))

    def optimize():
        append(uri)
        lance.dataset(uri).optimize.optimize_indices()

    assert run(request(uri, "REPLACE"), optimize)["outcome"] == Outcome.DONE
    assert (len(builds), coverage(uri)) == (1, [ROWS])
    assert lance.dataset(uri).scanner(filter="id in (5, 10001)").to_table().num_rows == 2


def test_a_build_that_always_loses_ends(uri, monkeypatch):
    monkeypatch.setattr(create, "ROUNDS", 2)
    ended = run(request(uri), lambda: compact(uri), lambda: (append(uri), compact(uri)))
    assert (ended["outcome"], ended["retry"], coverage(uri)) == (Outcome.CONFLICT, True, [])


def test_what_a_user_made_meanwhile_stays(uri):
    def theirs():
        lance.dataset(uri).create_scalar_index("text", "BITMAP", name="idx")

    assert run(request(uri), theirs)["outcome"] == Outcome.STALE
    assert [d.index_type.upper() for d in lance.dataset(uri).describe_indices()] == ["BITMAP"]
    assert run(request(uri))["outcome"] == Outcome.STALE  # there is one now
    asked = request(uri, "REPLACE")
    lance.dataset(uri).drop_index("idx")
    assert run(asked)["outcome"] == Outcome.STALE


def test_only_one_attempt_lands(uri):
    first = request(uri)
    second = first | {"attempt": 2}
    ended = []
    late = run(first, lambda: ended.append(run(second)))
    # The one that lost finds the commit of the other.
    assert [late["outcome"], ended[0]["outcome"]] == [Outcome.DONE, Outcome.DONE]
    assert late["transaction"] == ended[0]["transaction"] == attempts.Attempts(Job(decode(second), Supervisor())).ids[1]
    assert coverage(uri) == [ROWS]


def test_a_sealed_job_commits_nothing(uri):
    asked = request(uri)
    verdicts = []
    ended = run(asked, lambda: verdicts.append(run(asked | {"settle": True})))
    assert (ended["outcome"], coverage(uri)) == (Outcome.STALE, [])
    version = lance.dataset(uri).version
    verdicts.append(run(asked | {"settle": True}))
    assert [v["outcome"] for v in verdicts] == [Outcome.SEALED] * 2
    assert lance.dataset(uri).version == version  # one seal is enough
    assert run(request(uri))["outcome"] == Outcome.DONE  # the name is free


def test_the_verdict_on_a_committed_job(uri):
    asked = request(uri)
    ended = run(asked)
    append(uri)
    verdict = run(asked | {"settle": True, "attempt": 3})
    del ended["measurements"]  # the table does not keep them
    assert verdict == ended | {"message": "committed"}


@pytest.mark.parametrize("replaced", [False, True])
def test_nothing_is_committed_or_proven_without_the_history(uri, replaced):
    append(uri)
    append(uri)
    asked = request(uri, admitted_transaction=lance.dataset(uri).read_transaction(3).uuid)

    def lose():
        append(uri)
        if replaced:
            shutil.rmtree(uri)
            lance.write_dataset(rows(ROWS), uri)
        else:
            lance.dataset(uri).cleanup_old_versions(timedelta(0))

    lose()
    assert (run(asked)["outcome"], coverage(uri)) == (Outcome.STALE, [])
    verdict = run(asked | {"settle": True})
    assert verdict["outcome"] == Outcome.UNPROVABLE
    assert "not known" in verdict["message"]
    shutil.rmtree(uri)
    assert run(asked | {"settle": True})["outcome"] == Outcome.UNPROVABLE


def test_a_verdict_that_cannot_be_reached_is_asked_for_again(uri, monkeypatch):
    def denied(*_, **__):
        raise OSError("403 Forbidden")

    intercept_commits(monkeypatch, denied)
    monkeypatch.setattr(attempts.time, "sleep", pytest.fail)
    ended = run(request(uri) | {"settle": True})
    assert (ended["outcome"], ended["retry"], "403" in ended["message"]) == (Outcome.DENIED, True, True)


@pytest.mark.parametrize("landed", [False, True])
def test_an_unclear_answer_is_checked_against_the_table(uri, monkeypatch, landed):
    real, calls = lance.LanceDataset.commit, []

    def unclear(*args, **kwargs):
        calls.append(args)
        if landed or len(calls) > 1:
            real(*args, **kwargs)
        if len(calls) == 1:
            raise OSError("the connection broke")

    intercept_commits(monkeypatch, unclear)
    monkeypatch.setattr(attempts, "PAUSES", (0, 0))
    assert (run(request(uri))["outcome"], len(calls), coverage(uri)) == (Outcome.DONE, 1 if landed else 2, [ROWS])
    intercept_commits(monkeypatch, lambda *_, **__: None)
    ended = run(request(uri, "REPLACE"))
    assert (ended["outcome"], ended["retry"]) == (Outcome.UNKNOWN, True)


@pytest.mark.parametrize(
    "error",
    [
        OSError("Too many concurrent writers. Attempted 9 times, but failed on retry_timeout of 30.000 seconds."),
        CommitConflictError("Commit conflict for version 9: Failed to commit the transaction after 20 retries."),
    ],
)
def test_a_commit_that_finds_no_gap_is_sent_again(uri, monkeypatch, error):
    real, sent = lance.LanceDataset.commit, []

    def outraced(address, tx, **options):
        sent.append(tx)
        if len(sent) == 1:
            lance.dataset(uri).update({"id": "-1"}, "id = 1")
            raise error
        return real(address, tx, **options)

    intercept_commits(monkeypatch, outraced)
    monkeypatch.setattr(attempts, "PAUSES", (0, 0))
    assert run(request(uri))["outcome"] == Outcome.DONE
    first, second = sent
    assert first is second


def test_drop(uri):
    assert run(request(uri))["outcome"] == Outcome.DONE
    asked = request(uri, "DROP", column="", kind="")
    # After a compaction the first drop removes nothing, and is repeated.
    assert (run(asked, lambda: compact(uri))["outcome"], coverage(uri)) == (Outcome.DONE, [])
    assert run(request(uri))["outcome"] == Outcome.DONE
    # A repeated drop leaves alone what was made anew.
    assert (run(asked)["outcome"], coverage(uri)) == (Outcome.DONE, [ROWS])
    assert (run(asked | {"job_uuid": str(uuid.uuid4())})["outcome"], coverage(uri)) == (Outcome.NOTHING_TO_DO, [ROWS])
    assert run(request(uri, "DROP", index_name="other"))["outcome"] == Outcome.NOTHING_TO_DO


def test_the_end_of_a_drop(uri):
    """A drop that was settled leaves alone what comes after it."""
    assert run(request(uri))["outcome"] == Outcome.DONE
    asked = request(uri, "DROP", column="", kind="")
    ended = []

    def settle_and_replace():
        ended.append(run(asked | {"settle": True}))
        ended.append(run(request(uri, "REPLACE")))

    ended.append(run(asked, settle_and_replace))
    assert [e["outcome"] for e in ended] == [Outcome.UNPROVABLE, Outcome.DONE, Outcome.STALE]
    assert coverage(uri) == [ROWS]

    asked = request(uri, "DROP", column="", kind="")
    assert run(asked)["outcome"] == run(asked | {"settle": True})["outcome"] == Outcome.DONE
    assert coverage(uri) == []


def test_newer_parameters_stay(uri):
    full_text = {"column": "text", "kind": "FTS"}
    assert run(request(uri, **full_text))["outcome"] == Outcome.DONE

    def replace():
        lance.dataset(uri).create_scalar_index("text", "INVERTED", name="idx", with_position=True, replace=True)

    assert run(request(uri, "REPLACE", **full_text), replace)["outcome"] == Outcome.STALE
    assert lance.dataset(uri).describe_indices()[0].details["with_position"]


def test_a_missing_disk_proves_nothing(tmp_path):
    uri = str(tmp_path / "disk" / "table")
    (tmp_path / "disk").mkdir()
    lance.write_dataset(rows(ROWS), uri)
    asked = request(uri)
    (tmp_path / "disk").rename(tmp_path / "elsewhere")
    assert run(asked | {"settle": True})["outcome"] == Outcome.FAILED


def test_what_cannot_be_built_is_refused(uri, tmp_path):
    small = str(tmp_path / "small")
    lance.write_dataset(rows(100), small)
    for asked, code, text in (
        (request(small, column="vector", kind="IVF_PQ"), Outcome.REFUSED, "at least 256 rows"),
        (request(uri, column="gone"), Outcome.STALE, "no column 'gone'"),
        (request(uri, column="meta"), Outcome.UNSUPPORTED, "cannot be built on column 'meta'"),
        (request(uri, column="text", kind="IVF_PQ"), Outcome.UNSUPPORTED, "cannot be built"),
        (request(uri, column="text", kind="TRIE"), Outcome.REFUSED, "no index of type TRIE"),
        (request(uri, column="text", kind="RTREE"), Outcome.UNSUPPORTED, "no GeoArrow"),
        (request(uri, properties_json='{"fast":"1"}'), Outcome.REFUSED, "property fast=1"),
        (request(uri, kind="FTS", properties_json='{"stem":"maybe"}'), Outcome.REFUSED, "property stem=maybe"),
        (request(uri) | {"dataset_uri": str(tmp_path / "none")}, Outcome.STALE, "the table is gone"),
    ):
        ended = run(asked)
        assert (ended["outcome"], text in ended["message"]) == (code, True), ended
    assert coverage(uri) == []


def test_files_that_a_cleanup_took_are_missed(uri, monkeypatch):
    build = verified.build

    def and_lose(*args):
        (segment,) = build(*args)
        shutil.rmtree(f"{uri}/_indices/{segment.uuid}")
        return [segment]

    monkeypatch.setattr(verified, "build", and_lose)
    ended = run(request(uri))
    assert (ended["outcome"], ended["retry"], coverage(uri)) == (Outcome.FAILED, True, [])


@pytest.mark.long
def test_the_selftest():
    assert selftest.run(SelfTest())["types"] == list(KINDS)
