"""The report of `scripts/clouds status`."""
import json
from collections.abc import Mapping, Sequence
from typing import Any

from clouds_tool.environment import SERVICES, WORKERS, Environment, cloud_of, health_of
from clouds_tool.faults import Faults

ENDPOINTS = (("S3 API", "minio", 9000), ("S3 console", "minio", 9001), ("etcd API", "cp-aws-1", 2379),
             ("Control-plane console", "cp-aws-1", 9400))


def scheduler_host(environment: Environment, workers: Sequence[str] = WORKERS) -> str | None:
    """The worker that hosts the Dask scheduler, according to the first of `workers` that knows."""
    for worker in workers:
        try:
            listing = json.loads(environment.execute(worker, "sandstore-job", "workers", "--json", timeout_s=30))
        except OSError:
            continue
        return str(listing["scheduler"]["worker"]) if listing["scheduler"] else None
    return None


def endpoints(containers: Mapping[str, Any]) -> dict[str, str]:
    return {what: f"http://127.0.0.1:{published[0]['HostPort']}" for what, service, port in ENDPOINTS
            if service in containers
            and (published := containers[service]["NetworkSettings"]["Ports"].get(f"{port}/tcp"))}


def collect(environment: Environment) -> dict[str, Any]:
    containers = environment.containers()
    health = {service: health_of(containers[service]) if service in containers else "missing" for service in SERVICES}
    gateway = Faults(environment).status() if health["gateway"] == "healthy" else {}
    isolated = {name.removeprefix("cut ") for name in gateway.get("faults", {})}
    workers = [worker for worker in WORKERS if health[worker] == "healthy" and cloud_of(worker) not in isolated]
    return {"containers": health, "leader": environment.leader(), "scheduler": scheduler_host(environment, workers[:1]),
            "method": gateway.get("method"), "links": gateway.get("links", {}), "faults": gateway.get("faults", {}),
            "endpoints": endpoints(containers)}


def table(rows: Sequence[Sequence[object]]) -> str:
    widths = [max(len(str(cell)) for cell in column) for column in zip(*rows, strict=True)]
    return "\n".join("  ".join(str(cell).ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()
                     for row in rows)


def describe(condition: Mapping[str, float]) -> str:
    if condition.get("cut"):
        return "cut"
    parts = {"jitter_ms": "jitter {:g} ms", "loss_percent": "loss {:g}%", "bandwidth_mbit": "{:g} Mbit/s"}
    return ", ".join([f"{condition['latency_ms']:g} ms round trip",
                      *(text.format(condition[name]) for name, text in parts.items() if condition[name])])


def to_text(status: Mapping[str, Any]) -> str:
    roles = {status["leader"]: "Raft leader", status["scheduler"]: "Dask scheduler",
             "gateway": f"delays with {status['method']}" if status["method"] else ""}
    sections = [table([("CONTAINER", "CLOUD", "STATE", "ROLE"),
                       *((service, cloud_of(service) or "-", health, roles.get(service, ""))
                         for service, health in status["containers"].items())])]
    if status["links"]:
        sections.append(table([("LINK", "CONDITION", "PACKETS", "RAFT PACKETS"),
                               *((name.replace(">", " > "), describe(link), link["packets"], link["raft_packets"])
                                 for name, link in status["links"].items())]))
        faults = [name + (f" ({fault['remaining_s']:.0f} s left)" if fault["remaining_s"] else "")
                  for name, fault in status["faults"].items()]
        sections.append(f"Faults: {', '.join(faults) or 'none'}")
    if status["endpoints"]:
        sections.append(table([(f"{what}:", url) for what, url in status["endpoints"].items()]))
    return "\n\n".join(sections)
