"""The steps of a plan, as a person reads and accepts them."""

from __future__ import annotations

from dataclasses import dataclass

from engine.integrity.manifests import Manifests
from engine.integrity.relatives import CLONE
from engine.integrity.survey import of
from engine.report import some


@dataclass(frozen=True)
class Step:
    action: str
    text: str
    risk: bool = False  # it loses something, so it is a part of what a person accepts
    automatic: bool = True
    goal: str = ""  # what is accepted, if the text changes while the step is carried out


def vacating(new: Manifests, number: int) -> Step:
    """Describe a version that gets no manifest. If only a tag refers to a lost one, the tag's step tells the loss."""
    history = new.history
    text = (
        f"leave version {number}{of(history)} without a manifest, since nothing proves what it was, and it is needed "
        f"by {some(new.related.referrers(history, number))}"
    )
    rewritten = new.rewritten.get(number)
    replayed = rewritten is not None and not rewritten.transaction
    if replayed and number > new.last_whole:
        text += "; a new version gets its rows, so applications must open the table again"
    if rewritten and rewritten.doubt:
        text += f"; {rewritten.doubt}"
    forks = new.related.forks_at(history, number)
    if forks:
        text += f"; a cleanup may then delete files that only {some(forks)} still needs, so copy its rows first"
    if CLONE in forks:
        text += ", or give that clone to --from, whose first manifest restores the version"
    loses = replayed or bool(forks)
    return Step("set_aside", text, risk=loses, automatic=not loses, goal=f"vacate version {number}{of(history)}")


def forgoing(new: Manifests) -> Step:
    listed = some([str(number) for number in sorted(new.forgone)], 8)
    commits = f"commit of version {listed}" if len(new.forgone) == 1 else f"commits of versions {listed}"
    text = (
        f"give up the {commits}{of(new.history)}, which only the later manifests still had after a cleanup or an "
        "earlier repair: what was written then is lost, and what was deleted then comes back"
    )
    return Step("set_aside", text, risk=True, automatic=False)


def without_foreign_index(folder: str) -> Step:
    text = (
        f"set aside {folder}, an index that Lance does not know, such as one of Tantivy: it would return other rows "
        "after this repair; its searches fail until the application creates it again"
    )
    return Step("drop_index", text, risk=True, automatic=False)


def versions(numbers: list[int]) -> str:
    listed = some([str(number) for number in sorted(numbers)], 8)
    return f"the manifest of version {listed}" if len(numbers) == 1 else f"the manifests of versions {listed}"
