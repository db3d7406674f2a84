"""A team pins versions, and a slow loader reads one while all else goes on. The model has each pin as a tag, too."""

import os
import signal
from datetime import UTC, datetime, timedelta

import pyarrow as pa

from robustness import present, require
from robustness.checks import cleanups
from robustness.checks.rows import compare
from robustness.client import Client
from robustness.model import Loader, Pin
from robustness.processes import BIN, PATIENCE, PROGRAM, lancemaster, wait
from robustness.steps import Trait, jobs, only_if, only_with, perform, step
from robustness.table import DAY, Table, tag_file

EXPIRES = "lancemaster.pin.expires"
REFUSED, TIMED_OUT = 3, 5
BATCH = 7  # rows
OUTLIVED = "a loader has outlived a removed version"


def target(table: Table, by: str) -> list[str]:
    """By "name", a worker of the master does it."""
    if by == "name" and table.driver.master:
        return [table.name, f"--addr={table.driver.master.address}"]
    return [table.uri]


def add(table: Table, name: str, version: int, pin: Pin) -> None:
    table.model.tags[name] = version
    table.model.pins[name] = pin
    table.outcomes.append("pinned")


def forget(table: Table, name: str) -> None:
    del table.model.tags[name]
    del table.model.pins[name]


@step(Trait.OURS)
def pin(table: Table, back: int = 1, by: str = "uri", accept: bool = True) -> None:
    """Pin a recent version for 90 days. Within a job, that may fail instead, and must then leave no tag."""
    name = f"pin{table.model.next_write()}"
    number = only_with(table.whole_versions())[-back:][0]
    by = "uri" if table.raced else by  # the master's worker stands still
    flags = [f"--as={name}", "--for=90d", f"--version={number}", f"--accept-client-bugs={accept}"]
    flags += ["--timeout=5s"] if table.raced else []
    answer = lancemaster("pin", *target(table, by), *flags, statuses=(0, REFUSED, TIMED_OUT) if table.raced else (0,))
    if target(table, by) == [table.uri]:  # lapsed pins go before the new one is made
        swept(table, at_least=not table.raced)
    if "error" in answer:
        require(table.missing([tag_file(name)]), "a pin that has failed leaves its tag", answer)
        table.outcomes.append("pin failed in a race")
    else:
        add(table, name, number, Pin())


@step(Trait.OURS)
def pin_refused(table: Table) -> None:
    """The application has called the optimize() that a pin would break."""
    answer = lancemaster("pin", table.uri, "--as=refused", "--for=90d", statuses=(REFUSED,))
    require("--accept-client-bugs" in answer["error"], "a pin is refused for another cause", answer)
    require(table.missing([tag_file("refused")]), "a pin that was refused leaves its tag")


@step(Trait.OURS)
def start_loader(table: Table, days: int = 0) -> None:
    """Run the application as the command of a pin, which has --for if days are given. It reads its first batch."""
    only_if(not table.loader and table.model.rows)
    name = f"pin{table.model.next_write()}"
    version = table.record_version().version
    flags = [f"--as={name}", "--accept-client-bugs", *([f"--for={days}d"] if days else [])]
    release = BIN / "twins" / table.release_name
    client = Client.of(release, PROGRAM, "pin", table.uri, *flags, "--", log=table.aside / "loader.log")
    table.loader = Loader(table.running.enter_context(client), name)
    opened = client.call("check_out_pin", table.uri, handle="loader")
    require(opened == version, "a loader gets another version", (opened, version))
    swept(table)
    add(table, name, version, Pin(lasts=bool(days)))
    perform(table, "load")


@step(Trait.EVENT)
def load(table: Table, batches: int = 1) -> None:
    """The loader reads on, through the handle with which it began."""
    loader = only_with(table.loader)
    done = sum(map(len, loader.batches))
    loader.batches.append(loader.client.call("batch", table.uri, handle="loader", start=done, rows=batches * BATCH))


@step(Trait.OURS)
def end_loader(table: Table) -> None:
    """It reads the rest, and must have had each row of its version once. Its pin ends with it, unless it has --for."""
    loader = only_with(table.loader)
    model = table.model
    version = model.tags[loader.name]
    perform(table, "load", len(model.versions[version].rows))
    compare("a loader has read other rows", pa.concat_tables(loader.batches), model.versions[version].rows)
    if set(range(version + 1, table.newest())) - table.manifests().keys():
        table.outcomes.append(OUTLIVED)
    process = present(loader.client.process, "process of the pin")
    process.communicate(timeout=PATIENCE)
    require(process.returncode == 0, "a pin fails", loader.client.log.read_text())
    table.loader = None
    if not model.pins[loader.name].lasts:
        model.pins[loader.name].lapsed = True
        swept(table)


@step(Trait.OURS)
def kill_loader(table: Table, victim: str = "pin") -> None:
    """Send SIGKILL to the pin's process, whose tag then stays for now, or to its command, whose pin then ends."""
    loader = only_with(table.loader)
    process = present(loader.client.process, "process of the pin")
    command = loader.client.call("process_id", table.uri)
    os.kill(process.pid if victim == "pin" else command, signal.SIGKILL)
    process.wait(PATIENCE)
    wait(lambda: is_alive(loader.client), 0.1)
    table.loader = None
    table.outcomes.append(f"killed a loader's {victim}")
    killed = table.model.pins[loader.name]
    if victim == "pin" and not killed.lasts:
        perform(table, "outlive", loader.name)
    elif not killed.lasts:
        killed.lapsed = True
        swept(table)


def is_alive(client: Client) -> str:
    """The command has the other end of the pipe."""
    return "a killed pin leaves its command" if client.answers().readline() else ""


@step(Trait.OURS)
def outlive(table: Table, name: str = "") -> None:
    """Let the time of a pin pass, by default the oldest's, and that of a dead lease. A loader's must stay even so."""
    model = table.model
    name = name or only_with(list(model.pins))[0]
    past = datetime.now(UTC) - timedelta(seconds=1)
    table.open().tags.replace_metadata(name, {EXPIRES: past.isoformat().replace("+00:00", "Z")})
    model.pins[name].lasts = False
    if not (table.loader and table.loader.name == name):
        model.pins[name].lapsed = True
        for lease in table.path.glob("_lancemaster/holds/*.pin"):
            if f'"{name}"' in lease.read_text():
                os.utime(lease, (past.timestamp() - DAY, past.timestamp() - DAY))


@step(Trait.OURS)
def extend_pin(table: Table, by: str = "uri") -> None:
    """Extend the oldest pin, which may have lapsed."""
    name = only_with(list(table.model.pins))[0]
    lancemaster("pin", "extend", *target(table, by), name, "--for=90d")
    table.model.pins[name] = Pin()
    if target(table, by) == [table.uri]:
        swept(table)


@step(Trait.OURS)
def release_pin(table: Table, by: str = "uri") -> None:
    """Release the oldest pin. That must be refused while its loader runs, or a fork needs it."""
    name = only_with(list(table.model.pins))[0]
    stays = is_keeper(table, name) or (table.loader and table.loader.name == name)
    lancemaster("pin", "release", *target(table, by), name, statuses=(REFUSED,) if stays else (0,))
    if not stays:
        require(table.missing([tag_file(name)]), "a released pin stays", name)
        forget(table, name)
        swept(table)


@step(Trait.OURS)
def expire_pins(table: Table) -> None:
    """Have the lapsed pins removed: under a master by a run without a retention, and otherwise by the next pin."""
    if table.driver.master:
        for result in table.driver.run(table):
            if result["outcome"] not in ("stopped", "refused") or result["mutation"] == "UNPIN":
                jobs.orderly(table, result)
    else:
        name = f"zz-brief{table.model.next_write()}"  # an earlier one may have stayed for a fork
        lancemaster("pin", table.uri, f"--as={name}", "--accept-client-bugs", "--", "true")
        table.model.tags[name] = table.record_version().version
        table.model.pins[name] = Pin(lapsed=True)
    swept(table)


def is_keeper(table: Table, name: str) -> bool:
    """Say whether a fork needs the version of a pin, and neither a plain tag nor a pin before it by name keeps that."""
    model = table.model
    version = model.tags[name]
    others = [other for other, number in model.tags.items() if number == version and other != name]
    is_needed = version in (cleanups.lent_versions(table) or [])
    return is_needed and not any(other not in model.pins or other < name for other in others)


def swept(table: Table, at_least: bool = True) -> None:
    """Check that just the lapsed pins are gone that no fork needs. The roots' check sees to all other tags."""
    for name in [name for name, known in table.model.pins.items() if known.lapsed]:
        is_gone = bool(table.missing([tag_file(name)]))
        if is_keeper(table, name):
            require(not is_gone, "a pin is removed that a fork needs", name)
            table.outcomes.append("pin spared")
        elif is_gone:
            forget(table, name)
            table.outcomes.append("pin expired")
        else:
            require(not at_least, "a lapsed pin stays", name)
