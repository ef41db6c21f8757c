"""Fixtures that start a Reprise cluster, or run a program under `reprise-sim exec`."""

from __future__ import annotations

import contextlib
import dataclasses
import importlib.metadata
import json
import os
import shlex
import shutil
import subprocess
import warnings
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Protocol

import pytest


@dataclasses.dataclass(frozen=True)
class Cluster:
    """A running Kafka-compatible cluster. It ends at the latest with this process, however that ends."""

    bootstrap_servers: str
    schema_registry_url: str


class Exec(Protocol):
    """The type of the fixture reprise_exec."""

    def __call__(self, *args: object) -> list[dict[str, object]]: ...


@contextlib.contextmanager
def start_cluster(
    *, nodes: int = 3, topics: Sequence[str] = (), settings: Mapping[str, str | int | bool] | None = None
) -> Iterator[Cluster]:
    """Start a cluster on free ports, for a fixture of your own. The options are those of the marker `reprise`."""
    if isinstance(topics, str):
        raise TypeError(f"topics must be a list, such as [{topics!r}]")
    # The system closes the command's standard input when this process ends, even by SIGKILL.
    args = ["dev", "--port=0", "--json", "--until-stdin-closes", f"--nodes={nodes}"]
    args += [f"--topic={topic}" for topic in topics]
    for name, value in (settings or {}).items():
        args.append(f"--set={name}={str(value).lower() if isinstance(value, bool) else value}")
    with _running("reprise", *args) as process:
        line = process.stdout and process.stdout.readline()
        if not line:
            pytest.fail("reprise dev did not start; see its standard error", pytrace=False)
        ready = json.loads(line)
        yield Cluster(ready["bootstrap"], ready["registry"])


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "reprise(nodes=3, topics=[], settings={}): the options of reprise_cluster")


@pytest.fixture
def _reprise_started(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    marker = request.node.get_closest_marker("reprise") or pytest.mark.reprise.mark
    with start_cluster(*marker.args, **marker.kwargs) as cluster:
        yield cluster


@pytest.fixture
def reprise_cluster(_reprise_started: Cluster) -> str:
    """The bootstrap servers of a new cluster, with commas between them. Topics are created on demand."""
    return _reprise_started.bootstrap_servers


@pytest.fixture
def reprise_schema_registry_url(_reprise_started: Cluster) -> str:
    """The URL of the schema registry of reprise_cluster."""
    return _reprise_started.schema_registry_url


@pytest.fixture
def reprise_exec(tmp_path_factory: pytest.TempPathFactory) -> Exec:
    """A function that takes the arguments of `reprise-sim exec`, and returns the JSON of each seed.

    Unless the exit code is 0, the test fails with the command's report.
    """

    def run(*args: object) -> list[dict[str, object]]:
        out = tmp_path_factory.mktemp("reprise")
        # The command ends when nobody reads its output any more, and so with this process.
        with _running("reprise-sim", "exec", "--json", "--out", out, *args, stderr=subprocess.PIPE) as process:
            lines, report = process.communicate()
        if process.returncode != 0:
            setup = f'cd {shlex.quote(os.getcwd())} && export PATH={shlex.quote(str(_commands()))}:"$PATH"'
            report += f"To run a command of this report, first: {setup}"
            pytest.fail(f"reprise-sim exec ended with code {process.returncode}\n{report}", pytrace=False)
        print(report)
        seeds = [json.loads(line) for line in lines.split("\n") if line]
        if any(seed.get("warnings") for seed in seeds):
            warnings.warn(f"reprise-sim exec passed with warnings\n{report}", stacklevel=2)
        return seeds

    return run


@contextlib.contextmanager
def _running(name: str, *args: object, stderr: int | None = None) -> Iterator[subprocess.Popen[str]]:
    commands = _commands()
    process = subprocess.Popen(
        [commands / name, *map(str, args)],
        # The scripts of `reprise-sim exec`, such as --check, may call `reprise`. The folder comes last, because
        # it may also have a `python` that the user did not mean.
        env={**os.environ, "PATH": f"{os.environ.get('PATH', os.defpath)}:{commands}"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=stderr,
        encoding="utf-8",
        errors="replace",
    )
    with process:
        try:
            yield process
        finally:
            if process.poll() is None:
                process.terminate()  # SIGKILL would leave its temporary folders behind
                process.communicate()


def _commands() -> Path:
    """Return the folder of the wheel's commands, because PATH lacks it in an environment that is not activated."""
    wheel = importlib.metadata.distribution("reprise-mq")
    moved = Path(str(wheel.locate_file("bin/reprise-sim")))  # by pip install --target
    if moved.exists():
        return moved.parent
    installed = (file.locate() for file in wheel.files or [] if file.name == "reprise-sim")
    return Path(next(installed, shutil.which("reprise-sim") or "")).resolve().parent
