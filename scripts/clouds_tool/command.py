"""The command line of scripts/clouds."""
import argparse
import json
import os
import signal
import sys
import time
from collections.abc import Callable

from clouds_tool import images, settings, status
from clouds_tool.docker import run
from clouds_tool.environment import CLOUDS, SERVICES, Environment, cloud_of
from clouds_tool.faults import Faults

EXIT_FAILED, EXIT_USAGE, EXIT_INTERRUPTED = 1, 2, 130
SLOW_LATENCY_MS = 200
DURATION_S_MAX = 86400


def checked(rule: settings.Rule) -> Callable[[str], float]:
    def convert(text: str) -> float:
        if expected := rule(text):
            raise argparse.ArgumentTypeError(f'"{text}": expected {expected}')
        return float(text)
    return convert


def duration_s(text: str) -> float:
    unit_s = {"s": 1, "m": 60, "h": 3600}.get(text[-1:])
    count = text[:-1] if unit_s else text
    if settings.number(0, DURATION_S_MAX, "")(count) or not 0 < float(count) * (unit_s or 1) <= DURATION_S_MAX:
        raise argparse.ArgumentTypeError(f'"{text}": expected a duration such as 30s or 5m, at most 24h')
    return float(count) * (unit_s or 1)


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/clouds", description="Run three simulated clouds in containers, and inject faults.",
        epilog="Settings come from the environment and .env; see docs/guides/multi-cloud.md. Exit status: 0 success, "
               "1 failure, 2 usage error or invalid setting.")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def command(name: str, summary: str) -> argparse.ArgumentParser:
        return commands.add_parser(name, help=summary, description=summary)

    command("up", "build missing images, start the nine containers and wait until they are healthy")
    command("down", "remove the containers and networks").add_argument(
        "--volumes", action="store_true", help="also delete the stored data")
    command("status", "show containers, links and faults; fail unless all containers are healthy").add_argument(
        "--json", action="store_true", help="print JSON")
    command("build", "build the gateway's and the workers' images")
    cut = command("cut", "drop all traffic between a cloud and the other two")
    slow = command("slow", "add latency, jitter, loss or a bandwidth limit to a cloud's links")
    kill = command("kill", "kill a cloud's containers with SIGKILL")
    for fault in (cut, slow, kill):
        fault.add_argument("cloud", choices=(*CLOUDS, "leader"), help="leader: the cloud of the Raft leader")
    for fault in (cut, slow):
        fault.add_argument("--for", dest="for_s", type=duration_s, metavar="TIME",
                           help="heal automatically after this time, such as 30s or 5m (default: never)")
    cut.add_argument("--direction", choices=("both", "in", "out"), default="both",
                     help="drop only packets into or out of the cloud (default: both)")
    for flag, rule, meaning in (
            ("latency-ms", settings.MILLISECONDS, f"added round-trip time (without any option: {SLOW_LATENCY_MS})"),
            ("jitter-ms", settings.MILLISECONDS, "random variation of the round-trip time, either way"),
            ("loss-percent", settings.PERCENT, "packets dropped in each direction"),
            ("bandwidth-mbit", settings.BANDWIDTH, "Mbit/s in each direction of each link; 0: no limit")):
        slow.add_argument(f"--{flag}", type=checked(rule), metavar="N", help=meaning)
    command("heal", "remove a cloud's faults and start its stopped containers").add_argument(
        "cloud", choices=CLOUDS, nargs="?", help="default: everything")
    ping = command("ping", "ping one container from another")
    for name in ("source", "target"):
        ping.add_argument(name, choices=SERVICES, metavar=name.upper(), help="a container, such as worker-aws-1")
    command("compose", "run Docker Compose on the environment, for example: compose logs -f")
    if arguments[:1] == ["compose"]:  # Its options are not ours.
        return argparse.Namespace(command="compose", arguments=arguments[1:])
    return parser.parse_args(arguments)


def up(environment: Environment) -> None:
    images.build_gateway()
    images.build_worker(environment.settings)
    images.build_sandstore(environment.settings)
    if "gateway" in environment.running():
        Faults(environment).heal()  # A cloud that is cut off would never become healthy.
    print("Starting the gateway, then the control plane and the object store, then the workers", flush=True)
    began_s = time.monotonic()
    environment.up()
    print(f"All {len(SERVICES)} containers are healthy after {time.monotonic() - began_s:.0f} s.\n")
    print(status.to_text(status.collect(environment)))


def inject(environment: Environment, options: argparse.Namespace) -> None:
    faults = Faults(environment)
    cloud = cloud_of(environment.leader() or "") if options.cloud == "leader" else options.cloud
    if cloud is None:
        raise OSError("the control plane has no leader; name a cloud instead")
    if options.command == "kill":
        faults.kill(cloud)
        done = f"Killed the containers of {cloud}"
    elif options.command == "cut":
        faults.cut(cloud, options.direction, options.for_s)
        done = f"Cut off {cloud}" + ("" if options.direction == "both" else f" ({options.direction}bound only)")
    else:
        given = {name: value for name in ("latency_ms", "jitter_ms", "loss_percent", "bandwidth_mbit")
                 if (value := getattr(options, name)) is not None} or {"latency_ms": SLOW_LATENCY_MS}
        faults.slow(cloud, given, options.for_s)
        done = f"Slowed {cloud} ({', '.join(f'{name}={value:g}' for name, value in given.items())})"
    period = f" for {options.for_s:g} s" if getattr(options, "for_s", None) else ""
    print(f"{done}{period}. To undo: scripts/clouds heal {cloud}")


def execute(environment: Environment, options: argparse.Namespace) -> int:
    if options.command == "up":
        up(environment)
    elif options.command == "down":
        environment.down(options.volumes)
        print(f"Removed the containers and networks. The data was {'deleted' if options.volumes else 'kept'}.")
    elif options.command == "build":
        images.build_gateway()
        images.build_worker(environment.settings)
    elif options.command == "compose":
        command = [*environment.compose_command(), *options.arguments]
        os.execvpe(command[0], command, environment.variables())
    elif not environment.containers():
        raise OSError("the clouds are not running; start them with: make sim-up")
    elif options.command == "status":
        report = status.collect(environment)
        print(json.dumps(report, indent=2) if options.json else status.to_text(report))
        return 0 if set(report["containers"].values()) == {"healthy"} else EXIT_FAILED
    elif options.command == "ping":
        os.execvp("docker", environment.ping_command(options.source, options.target, "-n", "-c5", "-i0.2", "-W2"))
    elif options.command == "heal":
        Faults(environment).heal(options.cloud)
        print(f"Healed {options.cloud or 'all clouds'}.")
    else:
        inject(environment, options)
    return 0


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # A running docker command is then stopped too.
    try:
        values = settings.read(os.environ)
        # The other commands only find existing containers, so a bad setting does not prevent stopping or healing them.
        if options.command in ("up", "build", "compose"):
            settings.validate(values)
        try:
            run("docker", "version")
        except OSError as error:
            raise OSError(f"cannot use Docker. Is it installed and running, and do you have permission? {error}") \
                from None
        return execute(Environment(values), options)
    except settings.SettingsError as error:
        print(f"clouds: invalid settings in the environment or .env:\n{error}", file=sys.stderr)
        return EXIT_USAGE
    except OSError as error:
        print(f"clouds: {error}", file=sys.stderr)
        return EXIT_FAILED
    except KeyboardInterrupt:
        print("clouds: interrupted; `make sim-down` removes what was started", file=sys.stderr)
        return EXIT_INTERRUPTED
