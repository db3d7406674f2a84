"""Each index type, column type and parameter that pylance has is built, or listed in pylance.json with the reason."""

from __future__ import annotations

import inspect
import json
import random
import re
import struct
from pathlib import Path

import lance
import pyarrow as pa
import pytest

from engine import selftest
from engine.lancelib import descriptions
from engine.lancelib.kinds import ARGUMENTS, KINDS
from engine.outcome import Outcome
from engine.quality import filters
from engine.request import SelfTest
from engine.tests.test_definition import described
from engine.tests.test_engine import request, run

LIST = json.loads(Path(__file__).with_name("pylance.json").read_text())
# These say where and under which name an index is built. The job sets them.
OF_THE_JOB = {"self", "column", "index_type", "name", "replace", "fragment_ids", "index_uuid", "storage_options"}
OF_THE_JOB |= {"progress_callback", "kwargs"}


@pytest.mark.long
def test_the_engine_takes_what_the_list_says():
    for name, own in LIST["types"].items():
        assert set(KINDS[name].properties) == {*own, *(LIST["every vector index"] if "IVF" in name else [])}
    assert set(KINDS) == set(LIST["types"]) == set(selftest.run(SelfTest())["types"])


def test_the_list_has_every_type_of_pylance():
    ds = lance.write_dataset(pa.table({"v": pa.array([[1.0]], pa.list_(pa.float32(), 1))}), "memory://types")
    named = {"JSON"}  # pylance takes it only in an IndexConfig
    for create in (ds.create_index, ds.create_scalar_index):
        with pytest.raises(NotImplementedError) as refusal:
            create("v", "none")
        named |= set(re.findall(r"""['"]([A-Z_]+)['"]""", str(refusal.value)))
    assert named == set(LIST["types"])


def test_the_list_has_every_parameter_of_pylance():
    theirs = set(inspect.signature(lance.tokenize).parameters) - {"query"}
    for create in (lance.LanceDataset.create_index, lance.LanceDataset.create_scalar_index):
        theirs |= set(inspect.signature(create).parameters)
        theirs |= set(re.findall(r"^([a-z_]+) ?: ", inspect.getdoc(create), re.MULTILINE))
        theirs |= set(re.findall(r"^ {4}(?: {4})?([a-z]+_[a-z_]+|m)$", inspect.getdoc(create), re.MULTILINE))
    ours = {ARGUMENTS.get(name, name) for kind in KINDS.values() for name in kind.properties}
    refused = set(re.findall(r"`(\w+)`", " ".join(LIST["unsupported"])))
    assert theirs - OF_THE_JOB - ours - refused == set()
    tokenizers = re.findall(r'\* "([a-z/]+)": ', lance.LanceDataset.create_scalar_index.__doc__)
    assert sorted(tokenizers) == LIST["tokenizers"]


N, BUILT = 400, 300
DICE = random.Random(1)
FLOATS = pa.array([DICE.gauss(0, 1) for _ in range(16 * N)])
WORDS = pa.array([f"word{i} getUser{i} 北京大学 of lance" for i in range(N)])


def vectors(values):
    return pa.FixedSizeListArray.from_arrays(values, 16)


def lists(items):
    return pa.ListArray.from_arrays(list(range(N + 1)), items)


COLUMNS = {
    "float32": vectors(FLOATS.cast(pa.float32())),
    "float64": vectors(FLOATS),
    "uint8": vectors(pa.array([DICE.randrange(256) for _ in FLOATS], pa.uint8())),
    "multivector": lists(vectors(FLOATS.cast(pa.float32()))),
    "text": WORDS,
    "texts": lists(WORDS),
    "int": pa.array(range(N)),
    "time": pa.array(range(N), pa.time64("us")),
    "times": lists(pa.array(range(N), pa.timestamp("s"))),
    "uuid": pa.array([b"%016d" % i for i in range(N)], pa.uuid()),
    "json": pa.array([json.dumps({"Größe_1": i, "word": f"w{i}"}) for i in range(N)], pa.json_()),
    "geometry": pa.array([struct.pack("<BIdd", 1, 1, i / 7, i % 9) for i in range(N)]),
}
CASES = [
    ("float64", "IVF_SQ", {"sample_rate": 9, "max_iterations": 3, "target_partition_size": 100}),
    ("float64", "IVF_HNSW_RQ", {"num_bits": 7, "m": 8, "ef_construction": 40, "max_level": 3}),
    ("float32", "IVF_PQ", {"num_bits": 4, "num_sub_vectors": 16}),
    ("float32", "IVF_FLAT", {"num_partitions": 2, "streaming_sample_rate": 16}),
    ("uint8", "IVF_FLAT", {"metric": "hamming"}),
    ("uint8", "IVF_HNSW_FLAT", {"metric": "hamming"}),
    ("multivector", "IVF_PQ", {"metric": "cosine", "max_iterations": 2, "num_sub_vectors": 16}),
    ("multivector", "IVF_HNSW_SQ", {"metric": "cosine"}),
    ("text", "INVERTED", {"base_tokenizer": "icu/split", "custom_stop_words": '["lance"]', "block_size": 256}),
    ("text", "INVERTED", {"base_tokenizer": "ngram", "min_ngram_length": 2, "max_ngram_length": 4}),
    ("text", "INVERTED", {"base_tokenizer": "code", "split_identifiers": True}),
    ("texts", "INVERTED", {}),
    ("texts", "INVERTED", {"document_granularity": "list_element"}),
    ("json", "INVERTED", {}),
    ("text", "FM", {}),
    ("text", "MINHASHLSH", {"num_hashes": 64, "num_bands": 8, "shingle_size": 2, "base_tokenizer": "icu"}),
    ("json", "JSON", {"path": "Größe_1"}),
    ("json", "JSON", {"path": "word"}),
    ("geometry", "RTREE", {"page_size": 16}),
    ("time", "BTREE", {"zone_size": 64}),
    ("uuid", "BITMAP", {}),
    ("int", "ZONEMAP", {"rows_per_zone": 64}),
    ("int", "BLOOMFILTER", {"number_of_items": 64, "probability": 0.01}),
    ("times", "LABEL_LIST", {}),
]


def write(uri, values, metadata=None, **options):
    table = pa.table([values], schema=pa.schema([pa.field("c", values.type, metadata=metadata)]))
    lance.write_dataset(table[:BUILT], uri, max_rows_per_file=BUILT // 3, **options)
    return table


def build(uri, mutation, kind, named, **more):
    properties = json.dumps({name: str(value) for name, value in named.items()})
    ended = run(request(uri, mutation, "c", kind, properties_json=properties, **more))
    assert ended["outcome"] == Outcome.DONE, ended
    return described(uri)


def check(uri, column):
    ds = lance.dataset(uri)
    (index,) = ds.describe_indices()
    assert index.num_rows_indexed == ds.count_rows()
    if descriptions.is_vector(index.index_type):
        nearest = {"column": "c", "q": COLUMNS[column][5].as_py(), "k": 1, "refine_factor": 100}
        assert ds.to_table(nearest=nearest, fast_search=True)["c"][0] == COLUMNS[column][5]
    else:
        found = filters.measure(ds, index)
        assert found["queries"] and "wrong" not in found, found


@pytest.mark.parametrize(("column", "kind", "named"), CASES)
@pytest.mark.long
def test_an_index_is_built_rebuilt_and_maintained(tmp_path, column, kind, named):
    uri = str(tmp_path)
    table = write(uri, COLUMNS[column], {"ARROW:extension:name": "geoarrow.wkb"} if column == "geometry" else None)
    built = build(uri, "CREATE", kind, named)
    check(uri, column)
    assert build(uri, "REPLACE", kind, {}) == built
    lance.dataset(uri).insert(table[BUILT:])
    for mutation in ("OPTIMIZE", "COMPACT", "OPTIMIZE"):
        ended = run(request(uri, mutation, index_name=""))
        assert ended["outcome"] in (Outcome.DONE, Outcome.NOTHING_TO_DO), ended
    assert len(lance.dataset(uri).get_fragments()) < 3
    check(uri, column)


def test_training_parameters_reach_lance(tmp_path):
    write(tmp_path, COLUMNS["float32"])
    built = build(str(tmp_path), "CREATE", "IVF_SQ", CASES[0][2])
    hints = built["runtime_hints"]
    assert (hints["lance.ivf.sample_rate"], hints["lance.ivf.max_iters"], built["num_partitions"]) == ("9", "3", 3)


ENGLISH = "The runners were running to the café"
SEARCHES = {
    "我们在北京大学学习数据库": "北京",
    "明日は東京タワーへ行きます": "東京",
    "ภาษาไทยง่ายนิดเดียว": "ไทย",
    ENGLISH: "run",
}


@pytest.mark.parametrize("text", SEARCHES)
@pytest.mark.parametrize(("reader", "rows"), [(None, BUILT), (None, 30), ("7.0.0", BUILT)])
@pytest.mark.long
def test_the_tokenizer_fits_the_text(tmp_path, text, reader, rows):
    write(tmp_path, pa.array([text] * rows + ["Other words"] * (BUILT - rows)))
    built = build(str(tmp_path), "CREATE", "INVERTED", {}, **({"oldest_reader": reader} if reader else {}))
    assert built["base_tokenizer"] == ("simple" if text == ENGLISH else "ngram" if reader else "icu")
    assert lance.dataset(tmp_path).to_table(full_text_query=SEARCHES[text]).num_rows == rows


@pytest.mark.long
def test_a_rebuild_keeps_its_tokenizer_unless_it_names_another(tmp_path):
    uri = str(tmp_path)
    write(uri, pa.array(["我们在北京大学学习数据库"] * BUILT))
    build(uri, "CREATE", "INVERTED", {"base_tokenizer": "simple", "with_position": True})
    for named, expected in [
        ({}, ("simple", True)),
        ({"base_tokenizer": "auto"}, ("icu", True)),
        ({"base_tokenizer": "code"}, ("code", False)),
        ({"base_tokenizer": "ngram"}, ("ngram", False)),
        ({"base_tokenizer": "simple"}, ("simple", True)),
    ]:
        built = build(uri, "REPLACE", "INVERTED", named)
        assert (built["base_tokenizer"], built["stem"]) == expected
