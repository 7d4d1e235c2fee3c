"""Run MapReduce jobs on objects in S3.

AWS_ENDPOINT_URL and the AWS keys name the object store, and ORCHESTRATOR_ADDR Sandstore's etcd gateways.
`sandstore demo --env-file FILE` writes all of them.
"""
import argparse
import io
import logging
import sys
from pathlib import Path

from . import arguments
from .errors import JobError, UsageError
lazy from .job_actions import ACTIONS  # Slow to import, and not needed for --help.

INTERRUPTED = 130


def _add_cluster_flags(parser: argparse.ArgumentParser, detach: bool) -> None:
    section = parser.add_argument_group("where the job runs (default: on the workers, or locally if there are none)")
    group = section.add_mutually_exclusive_group()
    group.add_argument("--workers", action="store_true", help="on the workers; wait if none is registered")
    if detach:
        group.add_argument("--detach", action="store_true", help="on the workers; print the job's ID and return")
    group.add_argument("--local", action="store_true", help="on an embedded Dask cluster")
    group.add_argument("--scheduler", metavar="ADDRESS", help="on an existing Dask cluster, such as tcp://HOST:8786")
    section.add_argument("--task-endpoint", metavar="URL",
                         help="S3 endpoint as the workers of --scheduler reach it (default: AWS_ENDPOINT_URL)")


def _add_job_flags(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--input", required=True, action="append", metavar="s3://BUCKET/PREFIX",
        help="folder, object or key prefix to read; repeatable")
    add("--output", required=True, metavar="s3://BUCKET/PREFIX", help="empty folder for the result")
    add("--overwrite", action="store_true", help="replace an earlier result in that folder once the new one is ready")
    add("--map", required=True, metavar="MODULE:FUNC", help="function from a line or row to (key, value) pairs; MODULE "
        "may be a local FILE.py")
    add("--reduce", required=True, metavar="MODULE:FUNC", help="function from a key and its values to a result")
    add("--combine", metavar="MODULE:FUNC", help="function that merges a key's values inside each map task")
    add("--reducers", type=arguments.integer(1, arguments.REDUCERS_MAX), default=4, metavar="N",
        help="number of output files (default: 4)")
    add("--stream-values", action="store_true",
        help="give the reduce function an iterator instead of a list, so that a key's values need not fit in memory")
    add("--input-format", choices=arguments.INPUT_FORMATS, default="text",
        help="the map function receives lines, CSV or Parquet rows as dicts, or JSON values (default: text)")
    add("--output-format", choices=arguments.OUTPUT_FORMATS, default="tsv",
        help="format of the output files (default: tsv)")
    add("--delimiter", type=arguments.delimiter, metavar="CHAR",
        help="field separator of CSV input; `tab` is a tab (default: the one of , ; tab and | that the header uses)")
    add("--skip-lines", type=arguments.integer(0, arguments.SKIP_LINES_MAX), default=0, metavar="N",
        help="lines above the header of each CSV file (default: 0)")
    add("--decimal-comma", action="store_true", help="rewrite CSV fields such as 1.234,5 as 1234.5")
    add("--include", type=Path, action="append", default=[], metavar="FILE",
        help="data file to put in each task's working directory; repeatable")
    add("--encoding", type=arguments.encoding, metavar="NAME",
        help="encoding of input that has no byte-order mark (default: UTF-8)")
    add("--invalid-bytes", choices=("fail", "replace"), default="fail",
        help="fail the job on bytes that are not text, or replace them with U+FFFD (default: fail)")
    add("--split-size", type=arguments.size, default="64MiB", metavar="SIZE",
        help="input for each map task, at most; units are binary (default: 64MiB)")


def _parse(argv: list[str] | None) -> argparse.Namespace:
    parser = arguments.Parser(prog="sandstore-job", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    for name, text in (("submit", "Run a job and print where its result is; Ctrl-C cancels it"),
                       ("status", "Show a job's state and progress"),
                       ("wait", "Wait for a job; Ctrl-C leaves it running"),
                       ("cancel", "Stop a job and free its output prefix"),
                       ("resume", "Take over an unfinished job whose submitter ran it and is gone"),
                       ("list", "List the jobs, newest first"),
                       ("workers", "List the workers, and show which one hosts the scheduler")):
        command = commands.add_parser(name, help=text, description=text + ".")
        if name == "submit":
            _add_job_flags(command)
        elif name not in ("list", "workers"):
            command.add_argument("id", metavar="ID", help="the job's ID")
        if name in ("submit", "resume"):
            _add_cluster_flags(command, detach=name == "submit")
        command.add_argument("--json", action="store_true", help="print the result as JSON")
    options = parser.parse_args(argv)
    if getattr(options, "task_endpoint", None) and not options.scheduler:
        parser.error("--task-endpoint needs --scheduler")
    if getattr(options, "scheduler", None) == "":
        parser.error("--scheduler is empty; expected an address such as tcp://HOST:8786")
    if getattr(options, "task_endpoint", None) == "":
        parser.error("--task-endpoint is empty; expected a URL such as http://HOST:9000")
    return options


def main(argv: list[str] | None = None) -> int:
    options = _parse(argv)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # The locale may lack characters of a key.
    logging.basicConfig(format="sandstore-job: %(message)s")
    try:
        return ACTIONS[options.command](options)
    except JobError as error:
        print(f"sandstore-job: {error}", file=sys.stderr)
        return 2 if isinstance(error, UsageError) else 1
    except KeyboardInterrupt:
        return INTERRUPTED
    except BrokenPipeError:
        return 1


if __name__ == "__main__":
    sys.exit(main())
