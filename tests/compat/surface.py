#!/usr/bin/env python3
"""The public surface of a program: commands, flags, environment variables, routes, JSON fields and metrics, with what
surface_services.py and surface_sources.py add.

A surface maps a section, such as "flags of fs put", to a set of names. `surface.py RELEASE` adds a new release's
surface to surface.txt, and compat_test.py checks that the current program still has all of it.
"""
import collections
import json
import pathlib
import re
import socket
import sys
import tempfile
import textwrap
import time

import surface_services
import surface_sources
from compat_kit import HERE, Cli, cluster_of, extract, release_program, s3_of, start, write_first_half
from frames import field, frame
from harness import PATIENCE_S, run
from services_data import clients_of

RECORD = pathlib.Path(HERE, "surface.txt")
HEADING = "# What the releases offer to programs. Written by surface.py; names are added here, and never removed.\n"
# These appear only after a retry or a lost message. They are among the metrics in the sources.
INCIDENTAL_METRICS = ("sandstore_client_retries_total", "sandstore_messages_dropped_total")

ROUTES = ("/", "/livez", "/readyz", "/healthz", "/health", "/metrics", "/status", "/overview", "/history", "/events",
          "/openapi.json", "/cluster/health", "/cluster/status", "/cluster/nodes", "/cluster/nodes/node-1",
          "/cluster/groups", "/cluster/jobs", "/cluster/metrics", "/cluster/metrics/nodes/node-1",
          "/cluster/metrics/replication", "/cluster/metrics/storage", "/cluster/maintenance/status",
          "/cluster/rebalance/status", "/cluster/buckets", "/cluster/buckets/bucket")
JSON_COMMANDS = ("version", "status", "status --state-hash", "cluster members", "cluster groups", "repair status",
                 "fs ls /docs", "fs stat /docs/small", "fs df", "fs du /docs", "quota show /docs", "kv tables",
                 "kv get --table=rows first", "kv list --table=rows", "fsck", "backup list {folder}/backup",
                 "backup verify {folder}/backup")


def new_surface():
    return collections.defaultdict(set)


def add_commands(surface, program, words=()):
    # Up to release 0.4, --help lists everything.
    text = run([program, *words, "--help-all"], text=True).stdout or run([program, *words, "--help"], text=True).stdout
    name = " ".join(("sandstore", *words))
    # fd27732 lists variables for the flags of this group, but does not read them.
    ignored = "".join(re.findall(r"\(only the command line counts\)\n(?:  .*\n)*", text))
    for entry in re.findall(r"^  --.*(?:\n {6}.*)*", text, re.MULTILINE):
        line, _, details = entry.partition("\n")
        flag = re.match(r"  (--\S+?),?(?: |$)", line)[1]
        surface[f"flags of {name}"].update([flag, *re.findall(r", (-\w)\b", line)])
        if entry not in ignored and (variables := re.search(r"Environment: ([A-Z0-9_, ]+)\.", details)):
            surface["environment variables"].update(f"{each}={flag}" for each in variables[1].split(", "))
    if "\nHelp\n" in text:
        return
    for command in re.findall(r"^  ([a-z][a-z0-9-]*) ", text.split("\n\n")[2], re.MULTILINE):
        surface[f"commands of {name}"].add(command)
        add_commands(surface, program, (*words, command))


def fields_of(value, path=""):
    if isinstance(value, dict):
        for name, member in value.items():
            yield f"{path}.{name}"
            yield from fields_of(member, f"{path}.{name}")
    elif isinstance(value, list):
        for element in value:
            yield from fields_of(element, f"{path}[]")


def add_json(surface, section, text):
    try:
        surface[section].update(fields_of(json.loads(text)))
    except ValueError:
        pass  # The answer is plain text.


def add_response(surface, route, body):
    surface["routes"].add(route)
    if route == "/metrics":
        for name, labels in re.findall(r"^(\w+)(?:\{(.*)\})? \S+$", body.decode(), re.MULTILINE):
            if name in INCIDENTAL_METRICS:
                continue
            surface["metrics"].update([name, *(f"{name}:{label}" for label in re.findall(r'(\w+)="[^"]*"', labels))])
    elif route == "/openapi.json":
        for path, methods in json.loads(body)["paths"].items():
            surface["routes in /openapi.json"].update(f"{method}:{path}" for method in methods)
    else:
        add_json(surface, f"fields of GET {route}", body)


def be_refused(node):
    """Sends a Hello of an unknown protocol version, because the metric of refusals appears with the first one."""
    with socket.create_connection(("127.0.0.1", node.port), PATIENCE_S) as connection:
        connection.sendall(frame(field(150, field(1, 999))))
        connection.recv(1)


def start_filled(cluster, program):
    """Starts a cluster from cluster_of(..., s3=True, services=True), and stores something of every kind."""
    cli = Cli(program, start(cluster))
    write_first_half(cli, s3_of(cluster))
    cli("fs", "cat", "/docs/deep/large")
    be_refused(cluster.nodes[0])
    with clients_of(cli) as clients:
        surface_services.fill(clients)
    cli("backup", "create", f"{cluster.folder}/backup")
    return cli


def add_routes(surface, cli, candidates):
    with clients_of(cli) as clients:
        surface_services.add_routes(surface, clients, candidates)


def add_running(surface, cli):
    """What a cluster shows after start_filled()."""
    with clients_of(cli) as clients:
        for section, response in surface_services.responses(clients):
            surface[section].update(fields_of(response))
    for node in cli.cluster.nodes:
        for route in ROUTES:
            code, body = node.get(route)
            if code == 200:
                add_response(surface, route, body)
    for command in JSON_COMMANDS:
        done = cli.attempt(*command.format(folder=cli.cluster.folder).split(), "--json")
        add_json(surface, f"fields of {command} --json", done.stdout)


def observe(program, candidates):
    surface, cluster = new_surface(), cluster_of(program, s3=True, services=True)
    try:
        cli = start_filled(cluster, program)
        add_routes(surface, cli, candidates)
        time.sleep(3)  # For the periodic reports; a shorter wait would only record less.
        add_running(surface, cli)
    finally:
        cluster.close()
    return surface


def read_record():
    surface = new_surface()
    for section, names in re.findall(r"^\[(.*)\]\n((?:  .*\n)*)", RECORD.read_text(), re.MULTILINE):
        surface[section].update(names.split())
    return surface


def missing(recorded, surface):
    return {section: sorted(lost) for section, names in recorded.items() if (lost := names - surface[section])}


def main(release):
    program = release_program(release)
    surface = read_record() if RECORD.exists() else new_surface()
    add_commands(surface, program)
    with tempfile.TemporaryDirectory() as tree:
        for folder in surface_sources.FOLDERS:
            extract(release, folder, tree)
        surface_sources.add_sources(surface, tree)
        candidates = surface_services.candidates_in_sources(tree)
    # Some names appear only by chance, such as the metrics of a lost connection.
    first, *others = (observe(program, candidates) for _ in range(3))
    for section, names in first.items():
        surface[section].update(names.intersection(*(other[section] for other in others)))
    wrapper = textwrap.TextWrapper(120, "  ", "  ", break_long_words=False, break_on_hyphens=False)
    RECORD.write_text(HEADING + "".join(f"[{section}]\n{wrapper.fill(' '.join(sorted(names)))}\n"
                                        for section, names in sorted(surface.items()) if names))


if __name__ == "__main__":
    main(*sys.argv[1:])
