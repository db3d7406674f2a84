"""Compiles the program for a wheel, names the wheel after the machines that it is for, and gives it its extras."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

# What pip calls Go's targets. Static programs run on every Linux.
PLATFORMS = {
    "linux-amd64": "manylinux_2_17_x86_64",
    "linux-arm64": "manylinux_2_17_aarch64",
    "darwin-arm64": "macosx_11_0_arm64",
    "darwin-amd64": "macosx_11_0_x86_64",
}


def is_checkout(root: str) -> bool:
    """Report whether git can tell the commit. It cannot in a source archive, and refuses a checkout of another user."""
    if shutil.which("git") is None or not Path(root, ".git").exists():
        return False
    return subprocess.run(["git", "rev-parse", "HEAD"], cwd=root, capture_output=True, check=False).returncode == 0


class Extras(MetadataHookInterface):
    """The extra `worker` is for an environment that only `lancemaster worker` uses."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Is called when the project's metadata is read."""
        pinned = Path(self.root, "internal/job/readers/pylance.txt").read_text().strip()
        major = int(pinned.split(".")[0])
        metadata["optional-dependencies"] = {"worker": [f"pylance>={pinned},<{major + 1}"]}


class Program(BuildHookInterface):
    """GOOS and GOARCH choose other machines than this one."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Is called before the wheel is made."""
        go = shutil.which(os.environ.get("GO", "go"))
        if go is None:
            raise SystemExit("lancemaster is compiled with Go, and there is none in PATH; install Go 1.27 or newer")
        target = "-".join(subprocess.check_output([go, "env", "GOOS", "GOARCH"], cwd=self.root, text=True).split())
        if target not in PLATFORMS:
            raise SystemExit(f"lancemaster does not run on {target}; it runs on {', '.join(PLATFORMS)}")
        self.folder = tempfile.TemporaryDirectory()
        program = Path(self.folder.name, "lancemaster")
        vcs = "true" if is_checkout(self.root) else "false"
        self.app.display_waiting("Compiling lancemaster. The first time takes a few minutes.")
        flags = ["-trimpath", f"-buildvcs={vcs}", "-ldflags=-s -w", f"-o={program}"]
        env = {**os.environ, "CGO_ENABLED": "0"}
        subprocess.run([go, "build", *flags, "./cmd/lancemaster"], cwd=self.root, env=env, check=True)
        build_data["shared_scripts"][str(program)] = "lancemaster"
        build_data["tag"] = f"py3-none-{PLATFORMS[target]}"
        build_data["pure_python"] = False

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Is called after the wheel is made."""
        self.folder.cleanup()
