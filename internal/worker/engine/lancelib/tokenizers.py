"""Says whether a tokenizer fits a text, and chooses one that does."""

from __future__ import annotations

import inspect
import re
from typing import Any

import lance
import pyarrow as pa

from engine.message import Message, Reason

OPTIONS = set(inspect.signature(lance.tokenize).parameters) - {"query"}
# Scripts without spaces between words: Thai, Lao, Tibetan, Burmese, Khmer, Japanese and Chinese.
UNSPACED = re.compile(
    "[\u0e00-\u109f\u1780-\u17ff\u3040-\u30ff\u3400-\u9fff\uf900-\ufaff\uff66-\uff9f\U00020000-\U0003ffff]"
)
OPENING, WORDS = 400, 20  # the characters and the words of a text that stand for it
NOTABLE = 0.02  # share of the texts
SAMPLE, LONGEST = 1000, 10_000  # texts from which a tokenizer is chosen, and characters of each
AUTO = "auto"  # in place of a tokenizer's name
# Most Chinese words have two characters, and some have one.
SHORT_NGRAMS = {"min_ngram_length": 1, "max_ngram_length": 2, "stem": False, "remove_stop_words": False}


class Tokenizer:
    """Splits text as an index with these parameters does."""

    def __init__(self, settings: dict[str, Any]) -> None:
        self.options = {key: value for key, value in settings.items() if key in OPTIONS}
        self.name = self.options.get("base_tokenizer", "simple")

    def __call__(self, text: str) -> list[str]:
        return [token.text for token in lance.tokenize(text, **self.options)]

    def candidates(self, text: str) -> list[str]:
        """Return pieces of a text that may be searched for."""
        if self.name == "raw":
            return [text]
        pieces = text.split()
        if self.options.get("prefix_only") and self.name == "ngram":
            return pieces[:1]
        return pieces[:: len(pieces) // WORDS + 1] + unspaced_words(text)


def is_text(field: pa.Field) -> bool:
    kind = field.type
    if pa.types.is_list(kind) or pa.types.is_large_list(kind):
        kind = kind.value_type
    return kind in (pa.string(), pa.large_string(), pa.string_view())


def unspaced_words(text: str) -> list[str]:
    """Return the first words that only a dictionary can find."""
    if not (first := UNSPACED.search(text)):
        return []
    opening = text[first.start() : first.start() + OPENING]
    tokens = lance.tokenize(opening, base_tokenizer="icu", stem=False, remove_stop_words=False, ascii_folding=False)
    return [token.text for token in tokens if UNSPACED.match(token.text)][:WORDS]


def misses(tokenizer: Tokenizer, text: str) -> bool:
    """Say whether most words of a text that are written without spaces would not find it."""
    wanted = [set(tokenizer(word)) for word in unspaced_words(text)]
    has = set(tokenizer(text)) if wanted else set()
    if tokenizer.name != "ngram":  # elsewhere, a word without tokens is a stop word
        wanted = [tokens for tokens in wanted if tokens]
    return 2 * sum(not (tokens and tokens <= has) for tokens in wanted) > len(wanted)


def misfit(tokenizer: Tokenizer, texts: list[str]) -> Message | None:
    """Describe how searches would miss these texts, if they would."""
    texts = [text for text in texts if text.strip()]
    name, of = tokenizer.name, f"of {len(texts)} sampled texts"
    if name != "raw" and (missed := sum(misses(tokenizer, text) for text in texts)) > NOTABLE * len(texts):
        what = f"a search for their words misses {missed} {of}, which the tokenizer {name} does not split into words"
        return Message(Reason.INDEX_UNSUITED, what, "rebuild it with --replace --set base_tokenizer=icu")
    if 2 * (empty := sum(not tokenizer(text) for text in texts)) > len(texts):
        what = f"{empty} {of} have no token, so no search finds them"
        return Message(Reason.INDEX_UNSUITED, what, "check base_tokenizer and max_token_length")
    return None


def choose(texts: list[str], settings: dict[str, Any], icu: bool) -> tuple[dict[str, Any], str]:
    """Add a tokenizer to the settings; icu only if the readers have it. Say why, unless it is the usual one."""
    texts, simple = [text[:LONGEST] for text in texts if text.strip()], Tokenizer({})
    missed = sum(misses(simple, text) for text in texts)
    why = f"{missed} of {len(texts)} sampled texts have no spaces between their words"
    if missed > NOTABLE * len(texts) and icu:
        # It would drop the stop words of all languages, and those of one are ordinary words of another.
        return {"remove_stop_words": False} | settings | {"base_tokenizer": "icu"}, f"the tokenizer is icu: {why}"
    # N-grams make poor searches of other languages, and have no positions.
    if 2 * missed > len(texts) and not settings.get("with_position"):
        why += ", and the application's Lance lacks the better icu"
        return settings | SHORT_NGRAMS | {"base_tokenizer": "ngram"}, f"the tokenizer is ngram: {why}"
    return settings | {"base_tokenizer": "simple"}, ""
