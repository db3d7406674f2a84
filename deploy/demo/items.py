"""The demo's table: `items.py write PATH` makes it, and `items.py query PATH` times three queries on it."""

import random
import re
import sys
import time

import lance
import pyarrow as pa
import pyarrow.compute as pc
from lance.query import FullTextOperator, MatchQuery

ROWS, DIMENSION = 200_000, 96
TRAITS = 8
WORDS = [
    "red orange yellow green blue violet white black grey brown golden silver",
    "wooden iron copper glass leather woollen cotton paper stone clay",
    "table chair lamp clock bowl basket mirror pillow kettle ladder shelf bench vase candle drawer stool",
    "kitchen hall garden office bedroom cellar workshop attic library balcony",
]


def write(path: str) -> None:
    """Write things with a description. As in an embedding, like things are near.

    Each word has a vector, and a thing's is their sum. Traits that the text leaves out add ever weaker ones.
    """
    dice = random.Random(7)

    def draw(kinds: int, weight: float) -> tuple[pa.Array, pa.Array]:
        chosen = pa.array(dice.choices(range(kinds), k=ROWS))
        meanings = [[dice.gauss(0, weight) for _ in range(DIMENSION)] for _ in range(kinds)]
        return chosen, pc.list_flatten(pa.array(meanings, pa.list_(pa.float32())).take(chosen))

    vectors, text = pa.scalar(0, pa.float32()), []
    for trait in range(TRAITS):
        vectors = pc.add(vectors, draw(4, 1 / (2 + trait))[1])
    for words in map(str.split, WORDS):
        chosen, meaning = draw(len(words), 1)
        vectors = pc.add(vectors, meaning)
        text.append(pa.array(words).take(chosen))
    text = pc.binary_join_element_wise(*text[:3], "for the", text[3], " ")
    vectors = pa.FixedSizeListArray.from_arrays(vectors, DIMENSION)
    lance.write_dataset(pa.table({"id": range(ROWS), "text": text, "vec": vectors}), path)
    print(f"{ROWS:,} rows: id, text ({text[0].as_py()!r}), vec ({DIMENSION} numbers)")


def query(path: str) -> None:
    """Print how long each query takes, and the step of its plan that names an index."""
    items = lance.dataset(path)
    like = items.take([4711], columns=["vec"])["vec"][0].values
    words = {"filter": "text LIKE '%violet%kettle%'"}  # without an index Lance knows no words
    if any(index.name == "text_idx" for index in items.describe_indices()):
        words = {"full_text_query": MatchQuery("violet kettle", "text", operator=FullTextOperator.AND)}
    queries = {
        "nearest to a vector": {"nearest": {"column": "vec", "q": like, "k": 10}},
        "id = 123456": {"filter": "id = 123456"},
        "violet kettle": words,
    }
    print(f"{'query':<20} {'time':>9}   plan")
    for name, options in queries.items():
        took = []
        for _ in range(5):
            began = time.perf_counter()
            items.to_table(columns=["id", "text"], **options)
            took.append(time.perf_counter() - began)
        plan = items.scanner(**options).explain_plan()
        step = re.search(r"ANNSubIndex: name=\w+|ScalarIndexQuery: .*|MatchQuery: [^,]*", plan)
        print(f"{name:<20} {min(took) * 1000:>6.1f} ms   {step[0] if step else 'reads all rows'}")


if __name__ == "__main__":
    {"write": write, "query": query}[sys.argv[1]](sys.argv[2])
