"""Each long kind of job says what it is doing, and how far it is where it can count."""

import pytest

from engine import operations
from engine.protocol import Supervisor
from engine.tests.test_engine import append, request
from engine.tests.test_maintenance import build


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("mutation", "index", "stage", "counts"),
    [
        ("REPLACE", "idx", "building", False),
        ("OPTIMIZE", "", "optimizing idx", True),
        ("COMPACT", "", "compacting", True),
        ("CLEANUP", "", "cleaning up", False),
        ("CHECK", "", "verifying", True),
    ],
)
def test_a_job_reports_its_stage(uri, mutation, index, stage, counts):
    build(uri)
    append(uri)
    totals = {}

    class Listener(Supervisor):
        def progress(self, stage, done=0, total=0, unit=""):
            assert not total or (done <= total and unit)
            totals[stage] = total

    operations.run(request(uri, mutation, index_name=index, older_than_ms=1), Listener())
    assert bool(totals[stage]) == counts
