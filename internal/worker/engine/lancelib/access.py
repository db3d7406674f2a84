"""How Lance is told the way to a table. Each call that opens a store gets its options from here, so that a vended key
is renewed during the call; see internal/worker/keyring."""

from __future__ import annotations

import functools
from pathlib import Path
from typing import TYPE_CHECKING, Any

import lance
from lance import LanceDataset, Transaction

from engine.lancelib import relative

if TYPE_CHECKING:  # lance.namespace takes longer to load than all of the engine, and only vended keys need it
    from lance.namespace import RestNamespace

URL = "lancemaster.keyring_url"
TOKEN = "lancemaster.keyring_token"
TABLE_ID = ["table"]  # the keyring has only one

Options = dict[str, str] | None


def is_vended(options: Options) -> bool:
    return URL in (options or {})


@functools.lru_cache(maxsize=1)
def keyring(url: str, token: str) -> RestNamespace:
    """Return Lance's own client. One in Python would need the GIL, which some of Lance's calls keep."""
    from lance.namespace import RestNamespace  # noqa: PLC0415

    return RestNamespace(uri=url, **{"header.Authorization": token})


def arguments(options: Options) -> dict[str, Any]:
    """Return the keyword arguments for a call that takes storage options."""
    if not options or not is_vended(options):
        return {"storage_options": options}
    namespace = keyring(options[URL], options[TOKEN])
    return {"storage_options": options, "namespace_client": namespace, "table_id": TABLE_ID}


def current(options: Options) -> Options:
    """Return options with the key of this moment, and wait while there is none.

    This is for the calls that ask no namespace: the commit that creates a table, and the target of a clone.
    """
    if not options or not is_vended(options):
        return options
    from lance.namespace import DescribeTableRequest  # noqa: PLC0415

    described = keyring(options[URL], options[TOKEN]).describe_table(DescribeTableRequest(id=TABLE_ID))
    return dict(described.storage_options or {})


def without_keyring(options: Options) -> Options:
    return options and {name: value for name, value in options.items() if name not in {URL, TOKEN}}


def dataset(uri: str | Path, options: Options, version: int | None = None, **more: Any) -> LanceDataset:
    """Open a table at a URI. With a namespace, `lance.dataset` would take none."""
    if is_vended(options):
        return LanceDataset(uri, version, **arguments(options), **more)
    return relative.follow(str(uri), lance.dataset(uri, version, storage_options=options, **more))


def commit(address: str, options: Options, tx: Transaction, **more: Any) -> LanceDataset:
    """Commit by address. Lance then opens the newest version, but renews no key; so with a vended one, this does."""
    if is_vended(options) and tx.read_version:
        return LanceDataset.commit(dataset(address, options), tx, **more)
    return LanceDataset.commit(address, tx, storage_options=current(options), **more)
