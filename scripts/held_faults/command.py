"""The command line of `scripts/chaos --hold`."""
import argparse
import os
import random
from dataclasses import replace
from pathlib import Path

import harness
from chaos_tool.schedule import parse_duration

from held_faults import ROOT, namespaces, runner, verdict
from held_faults.faults import FAULTS, parse_faults, victims_of
from held_faults.result import Scenario
from held_faults.sandstore import CLIENTS, Sandstore

HOLD_MIN_S, BASELINE_MIN_S = 10, 3


def add_shared_options(parser: argparse.ArgumentParser) -> None:
    """The options that bench/faults has too. The caller sets their defaults."""
    parser.add_argument("--victim", choices=("leader", "follower", "both"), default="both",
                        help="role of the broken node (default: both, in separate scenarios)")
    parser.add_argument("--duration", type=parse_duration, help="how long a fault is held (default: %(default)s)")
    parser.add_argument("--baseline", type=parse_duration,
                        help="how long latency is measured before the fault (default: %(default)s)")
    partial = ", ".join(name for name, fault in FAULTS.items() if fault.has_degrees)
    parser.add_argument("--degree", type=float, default=1, help=f"factor for the severity of {partial} (default: 1)")
    parser.add_argument("--victims", type=int, default=1, help="nodes that have such a fault together (default: 1)")
    parser.add_argument("--draw", type=int, metavar="SEED", help="draw --degree and --victims for each scenario")
    parser.add_argument("--nodes", type=int, choices=(3, 4, 5), default=0, help="nodes of Sandstore (default: 4)")
    parser.add_argument("--jobs", type=int, help="scenarios to run at a time (default: %(default)s)")
    parser.add_argument("--report", type=Path, metavar="DIR",
                        help="directory for JSON results and the logs of failed scenarios (default: %(default)s)")


def with_pattern(scenario: Scenario, options: argparse.Namespace) -> Scenario:
    """Applies the options that shape the cluster and a partial fault. All systems draw the same."""
    scenario = replace(scenario, nodes=options.nodes if scenario.system == "sandstore" else 0)
    if not FAULTS[scenario.fault].has_degrees:
        return scenario
    if options.draw is None:
        return replace(scenario, degree=options.degree, victims=options.victims)
    dice = random.Random(f"{options.draw} {scenario.fault}")
    return replace(scenario, degree=round(2 ** dice.uniform(-3, 1.5), 2),
                   victims=dice.randint(1, options.nodes or Sandstore.size))


def check_shared_options(options: argparse.Namespace) -> None:
    if not 0.01 <= options.degree <= 100 or options.victims < 1:
        raise ValueError("--degree must be from 0.01 to 100, and --victims at least 1")
    if options.duration < HOLD_MIN_S or options.baseline < BASELINE_MIN_S or options.jobs < 1:
        raise ValueError(f"the minimums are --duration={HOLD_MIN_S}s, --baseline={BASELINE_MIN_S}s and --jobs=1")
    if not os.access(harness.SANDSTORE, os.X_OK):
        raise ValueError(f"{harness.SANDSTORE} does not exist: run `make build`, or set SANDSTORE_BINARY_DIR")
    if problem := namespaces.missing():
        raise ValueError(problem)


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/chaos", description="Hold one fault, and check that clients of every interface are served.",
        epilog="Exit status: 0 all passed, 1 a scenario failed, 2 usage error or missing prerequisite, "
               "130 interrupted.")
    parser.add_argument("--hold", required=True, metavar="FAULT,...", help=f"all, or some of: {', '.join(FAULTS)}")
    add_shared_options(parser)
    parser.add_argument("--clients", type=lambda text: tuple(text.split(",")), default=(), metavar="CLIENT,...",
                        help=f"run only some of: {', '.join(CLIENTS)}")
    parser.add_argument("--latency-floor", type=parse_duration, default=Scenario.latency_floor_s, metavar="TIME",
                        help="a p99 below this passes, whatever it was before the fault (default: %(default)ss)")
    parser.add_argument("--untimed", action="store_true",
                        help="as in the gate: count requests once all clients have recovered, and ignore latency")
    parser.add_argument("--node-flag", action="append", default=[], metavar="NAME=VALUE",
                        help="a flag for every node, such as log-level=debug; may be repeated")
    parser.add_argument("--brief", action="store_true", help="print only the table rows that do not pass")
    parser.set_defaults(duration="20s", baseline="5s", jobs=2, report=ROOT / "run/chaos/held")
    options = parser.parse_args(arguments)
    try:
        options.faults = parse_faults(options.hold)
        if not set(options.clients) <= set(CLIENTS):
            raise ValueError(f"--clients: expected some of {', '.join(CLIENTS)}")
        if any("=" not in flag for flag in options.node_flag):
            raise ValueError("--node-flag: expected NAME=VALUE")
        check_shared_options(options)
    except ValueError as problem:
        parser.error(str(problem))
    return options


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    scenarios = [Scenario(fault, victim, hold_s=options.duration, baseline_s=options.baseline,
                          timed=not options.untimed, latency_floor_s=options.latency_floor, clients=options.clients,
                          node_flags=tuple(options.node_flag))
                 for fault in options.faults for victim in victims_of(fault, options.victim)]
    scenarios = [with_pattern(scenario, options) for scenario in scenarios]
    failed = []
    try:
        for result in runner.run_all(scenarios, {"sandstore": Sandstore}, options.jobs, options.report,
                                     in_step=not options.untimed):
            print(verdict.report(result, all_rows=not options.brief), end="\n\n", flush=True)
            if result.problems:
                failed.append(f"FAILED {result.scenario.name}: {'; '.join(result.problems)}")
    except KeyboardInterrupt:
        return 130
    print(*sorted(failed), f"{len(scenarios) - len(failed)} of {len(scenarios)} scenarios passed; results are in "
          f"{options.report}", sep="\n")
    return 1 if failed else 0
