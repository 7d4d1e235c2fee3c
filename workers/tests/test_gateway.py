"""Failover between gateways, and job records."""
import contextlib

import pytest
from harness import PATIENCE_S, free_port
from kit import Link

from sandstore_workers import gateway as gateway_module
from sandstore_workers import records
from sandstore_workers.errors import SupersededError, UnavailableError, UsageError
from sandstore_workers.gateway import Gateway
from sandstore_workers.records import GatewayJobTable, JobRecord


def record(job_id):
    return JobRecord(job_id, "s3://b/in", "s3://b/out/", "", True, 1, 1)


@pytest.fixture
def gateway(pool):
    return Gateway.from_environment(PATIENCE_S)


@pytest.mark.parametrize("fault", ["cut", "drop_responses"])
def test_request_moves_past_silent_and_dead_gateways(pool, fault):
    with contextlib.closing(Link(pool["ORCHESTRATOR_ADDR"])) as link:
        addresses = [link.address, f"127.0.0.1:{free_port()}", pool["ORCHESTRATOR_ADDR"]]
        table = GatewayJobTable(Gateway(addresses, prefix=pool["ORCHESTRATOR_PREFIX"], timeout_s=0.5,
                                        patience_s=PATIENCE_S))
        table.create(record("a"))

        def abort(current):
            setattr(link, fault, True)  # Between the read and the write.
            current.abort("once")

        assert table.update("a", abort).error == table.get("a").error == "once"


def test_error_names_every_gateway():
    addresses = [f"127.0.0.1:{free_port()}" for _ in range(2)]
    with pytest.raises(UnavailableError, match=f"{addresses[0]}: connection refused.*{addresses[1]}"):
        Gateway(addresses).get("key")


@pytest.mark.parametrize("address", ["ftp://127.0.0.1:1", "127.0.0.1:port", ":1", "http://127.0.0.1:1/v3"])
def test_malformed_address_is_refused(address):
    with pytest.raises(UsageError, match="ORCHESTRATOR_ADDR"):
        Gateway([address])


def test_scheduler_without_its_lease_cannot_change_a_record(gateway):
    lease, _ = gateway.grant(600)
    gateway.change({"scheduler": 0}, {"scheduler": "old"}, lease)
    table = GatewayJobTable(gateway, fence=gateway.get("scheduler"))
    table.create(record("a"))
    gateway.revoke(lease)
    assert gateway.renew(lease) is None
    with pytest.raises(SupersededError):
        table.update("a", lambda current: current.abort("stale"))
    assert table.get("a").state == "queued"


def test_only_the_oldest_finished_records_are_pruned(gateway, monkeypatch):
    monkeypatch.setattr(records, "FINISHED_RECORDS_MAX", 2)
    monkeypatch.setattr(gateway_module, "_PAGE_ROWS", 2)
    table = GatewayJobTable(gateway)
    for job_id in "abcde":
        table.create(record(job_id))
    for job_id in "bcde":
        table.update(job_id, lambda current: setattr(current, "state", "failed"))
    table.prune()
    assert [item.id for item in table.all()] == ["a", "d", "e"]
    assert table.queued() == ["a"]


def test_records_are_pruned_by_their_end_and_recent_ones_are_kept(gateway, monkeypatch):
    monkeypatch.setattr(records, "FINISHED_RECORDS_MAX", 1)
    table = GatewayJobTable(gateway)
    for job_id, end in {"a": records.now(), "b": records.now(), "c": "2020-01-01T00:00:00.000+00:00"}.items():
        table.create(JobRecord(job_id, "", "", "", False, 1, 1, state="succeeded", finished_at=end))
    table.prune()
    assert [item.id for item in table.all()] == ["a", "b"]
