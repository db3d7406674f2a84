"""A job that has changed a table leaves its mark there."""

import json
from pathlib import Path

import lance
import pyarrow as pa

from engine.maintenance import marks
from engine.outcome import Outcome
from engine.tests.test_engine import request, run


def job(uri, mutation, journal, number) -> Outcome:
    mark = json.dumps({"journal": journal, "job": number})
    return run(request(uri, mutation, index_name="id_idx", mark_json=mark))["outcome"]


def test_the_table_has_the_last_change_of_each_recent_journal(tmp_path, monkeypatch):
    monkeypatch.setattr(marks, "JOURNALS", 2)
    uri = lance.write_dataset(pa.table({"id": range(300)}), tmp_path).uri
    file = Path(uri, marks.PATH)
    file.parent.mkdir()
    file.write_text("damaged")

    for number, (mutation, journal) in enumerate([("CREATE", "a"), ("DROP", "b"), ("CREATE", "c"), ("DROP", "c")]):
        assert job(uri, mutation, journal, number) == Outcome.DONE
    assert job(uri, "DROP", "a", 9) == Outcome.NOTHING_TO_DO

    assert json.loads(file.read_text()) == [{"journal": "c", "job": 3}, {"journal": "b", "job": 1}]


def test_a_job_stays_done_if_the_marks_cannot_be_read(tmp_path, monkeypatch):
    def unreadable(_):
        raise RuntimeError("LanceError(IO): Generic S3 error: Error performing HEAD")

    monkeypatch.setattr(marks, "stored", unreadable)
    uri = lance.write_dataset(pa.table({"id": range(300)}), tmp_path).uri
    assert job(uri, "CREATE", "a", 1) == Outcome.DONE
