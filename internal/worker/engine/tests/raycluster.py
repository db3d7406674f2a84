"""Runs a Ray cluster on loopback until SIGTERM: a head without processors, and Ray's autoscaler with up to two nodes.

It prints the variables that a client needs, in one line, then its folder, and later that a node has joined. With
--single, the head is the only node: those of one machine would install a runtime environment into the same folder.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import secrets
import signal
import subprocess
import sys
import tempfile
import threading
from pathlib import Path
from typing import Any
from unittest import mock

# Ray reads these when it is imported. The first keeps it on loopback.
CLIENT = {"RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0", "RAY_USAGE_STATS_ENABLED": "0", "RAY_AUTH_MODE": "token"}
os.environ.update(CLIENT)

import ray  # noqa: E402
from ray._private import parameter  # noqa: E402
from ray.autoscaler._private.fake_multi_node.node_provider import FAKE_HEAD_NODE_ID, FakeMultiNodeProvider  # noqa: E402

# isort: split
import psutil  # noqa: E402 (it comes with Ray)

SERVER = {"RAY_FAKE_CLUSTER": "1", "AUTOSCALER_UPDATE_INTERVAL_S": "1", "RAY_enable_autoscaler_v2": "0"}
NODE = {"CPU": 1, "memory": 2 << 30, "object_store_memory": 80 << 20}


class Provider(FakeMultiNodeProvider):
    """Starts nodes as local processes. The one with which Ray tests its autoscaler cannot limit their memory."""

    def create_node_with_resources_and_labels(
        self, node_config: Any, tags: Any, count: int, resources: Any, labels: Any
    ) -> None:
        others = {name: amount for name, amount in resources.items() if name != "memory"}
        limited = functools.partial(parameter.RayParams, memory=resources["memory"])
        with self.lock, mock.patch.object(parameter, "RayParams", limited):
            super().create_node_with_resources_and_labels(node_config, tags, count, others, labels)


def autoscaling(address: str) -> dict[str, object]:
    provider = {"type": "external", "module": "raycluster.Provider", "gcs_address": address}
    switches = ("use_node_id_as_ip", "disable_node_updaters", "disable_launch_config_check")
    commands = ("initialization", "setup", "head_setup", "worker_setup", "head_start_ray", "worker_start_ray")
    return {
        "cluster_name": "test",
        "provider": provider | dict.fromkeys(switches, True),
        "max_workers": 2,
        "idle_timeout_minutes": 60,
        "head_node_type": "ray.head.default",
        "available_node_types": {
            "ray.head.default": {"resources": {"CPU": 0}, "node_config": {}, "max_workers": 0},
            "node": {"resources": NODE, "node_config": {}, "min_workers": 0, "max_workers": 2},
        },
        "auth": {},
        "file_mounts": {},
        "cluster_synced_files": [],
    } | {f"{name}_commands": [] for name in commands}


def main(folder: str, single: bool) -> None:
    port = int(subprocess.check_output([sys.executable, Path(__file__).parents[4] / "deploy/demo/ports.py", "1"]))
    address = f"127.0.0.1:{port}"
    client = CLIENT | {"RAY_AUTH_TOKEN": secrets.token_hex(32)}
    os.environ.update(client | SERVER | {"RAY_TMPDIR": folder, "PYTHONPATH": str(Path(__file__).parent)})
    config = Path(folder, "autoscaling.json")
    config.write_text(json.dumps(autoscaling(address)))

    stop = threading.Event()
    try:
        head = parameter.RayParams(
            num_cpus=int(single),
            num_gpus=0,
            object_store_memory=NODE["object_store_memory"],
            gcs_server_port=port,
            autoscaling_config=None if single else str(config),
            include_dashboard=False,
            env_vars={"RAY_OVERRIDE_NODE_ID_FOR_TESTING": FAKE_HEAD_NODE_ID},
        )
        # The API server asks the clouds' metadata addresses where it runs, even with usage statistics off.
        with mock.patch.object(ray._private.node.Node, "start_api_server"):
            ray._private.node.Node(head, head=True, shutdown_at_exit=False, spawn_reaper=False)
        ray.init(address, log_to_driver=False)
        signal.signal(signal.SIGTERM, lambda *_: stop.set())
        print(*(f"{name}={value}" for name, value in (client | {"RAY_ADDRESS": address}).items()), flush=True)
        print("its files are in", folder, flush=True)
        while not stop.wait(0.5):
            if "CPU" in ray.cluster_resources():
                print("a node has joined", flush=True)
                stop.wait()
        ray.shutdown()
    finally:
        for process in psutil.Process().children(recursive=True):
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir="/tmp", ignore_cleanup_errors=True) as temporary:  # sockets need a short path
        main(temporary, "--single" in sys.argv)
