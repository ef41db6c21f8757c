"""Tests of the installed wheel. As a program, this file writes a record for each argument."""

from __future__ import annotations

import os
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, Producer
from pytest_reprise import Exec, start_cluster

FLAGS = ["--seed", 1, "--faults", "none", "--repeat", 1, "--expect", "clicks: once by value"]
ONCE = [*FLAGS, "--", sys.executable, __file__]


def produce(brokers: str, values: list[str]) -> list[KafkaError | None]:
    errors: list[KafkaError | None] = []
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True})
    for value in values:
        producer.produce("clicks", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    return errors


def test_cluster_takes_a_record(reprise_cluster: str) -> None:
    assert produce(reprise_cluster, ["a"]) == [None]
    assert len(reprise_cluster.split(",")) == 3


@pytest.mark.reprise(nodes=1, topics=["a", "b:5"], settings={"num.partitions": 7, "auto.create.topics.enable": False})
def test_cluster_has_its_options(reprise_cluster: str, reprise_schema_registry_url: str) -> None:
    metadata = Producer({"bootstrap.servers": reprise_cluster}).list_topics()
    assert len(metadata.brokers) == 1
    assert [len(metadata.topics[name].partitions) for name in "ab"] == [7, 5]
    with urllib.request.urlopen(f"{reprise_schema_registry_url}/subjects") as subjects:
        assert subjects.read().strip() == b"[]"


def test_wrong_option_fails_the_test(capfd: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(pytest.fail.Exception, match="did not start"), start_cluster(settings={"no.such": 1}):
        pass
    assert "no.such" in capfd.readouterr().err


def test_killed_process_leaves_no_cluster(tmp_path: Path) -> None:
    script = "import os, pytest_reprise\nwith pytest_reprise.start_cluster(): os.kill(os.getpid(), 9)"
    # The cluster inherits the pipe for standard error, so this call also waits for the cluster's end.
    killed = subprocess.run(
        [sys.executable, "-c", script], env={"TMPDIR": str(tmp_path)}, capture_output=True, timeout=120, check=False
    )
    assert killed.returncode == -9
    assert list(tmp_path.iterdir()) == []


def test_pass_returns_the_seeds(reprise_exec: Exec) -> None:
    assert [seed["verdict"] for seed in reprise_exec(*ONCE, "a", "b")] == ["pass"]


def test_finding_fails_the_test(reprise_exec: Exec) -> None:
    with pytest.raises(pytest.fail.Exception, match="seed 1: fail"):
        reprise_exec(*ONCE, "a", "a")


def test_wrong_flag_fails_the_test(reprise_exec: Exec) -> None:
    with pytest.raises(pytest.fail.Exception, match="--sedes"):
        reprise_exec("--sedes", 1)


if __name__ == "__main__":
    produce(os.environ["KAFKA_BOOTSTRAP_SERVERS"], sys.argv[1:])
