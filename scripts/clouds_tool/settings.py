"""The settings of the simulated clouds: read from the environment and .env, and validated before anything starts."""
import ipaddress
import re
from collections.abc import Callable, Mapping
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "scripts/deploy/clouds"
HEARTBEATS_PER_ELECTION = 5  # A node refuses fewer.
LATENCY_MS_MAX = 10000

# Returns what was expected, or None if the value is valid.
Rule = Callable[[str], str | None]


class SettingsError(Exception):
    """One line for each invalid setting."""


def number(low: float, high: float, unit: str, whole: bool = False) -> Rule:
    pattern = r"0|[1-9][0-9]*" if whole else r"[0-9]+(\.[0-9]+)?"
    expected = f"a {'whole ' if whole else ''}number from {low:g} to {high:g} ({unit})"
    return lambda text: None if re.fullmatch(pattern, text) and low <= float(text) <= high else expected


def matching(pattern: str, expected: str) -> Rule:
    return lambda text: None if re.fullmatch(pattern, text) else expected


def zero_or(rule: Rule) -> Rule:
    return lambda text: None if text == "0" or not (expected := rule(text)) else f"0 for no limit, or {expected}"


def private_subnet(text: str) -> str | None:
    try:
        network = ipaddress.IPv4Network(f"{text}.0.0/16")
        if any(network.subnet_of(ipaddress.IPv4Network(private))
               for private in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")):
            return None
    except ValueError:
        pass
    return "the first two bytes of a private IPv4 network, such as 10.110"


MILLISECONDS = number(0, LATENCY_MS_MAX, "milliseconds")
PERCENT = number(0, 100, "percent")
BANDWIDTH = zero_or(number(0.1, 10000, "Mbit/s"))
CPUS = number(0.1, 1024, "CPUs")
MEMORY = matching(r"[1-9][0-9]*(\.[0-9]+)?[MmGg][Bb]?", "a size such as 512M or 2G")
IMAGE = matching(r"[a-z0-9][\w./:@-]*", "an image name")
PORTS = ("SIM_S3_PORT", "SIM_S3_CONSOLE_PORT", "SIM_ETCD_API_PORT", "SIM_CONSOLE_PORT")
RULES: dict[str, Rule] = {
    "CROSS_CLOUD_LATENCY_MS": MILLISECONDS,
    "AZURE_LATENCY_MS": MILLISECONDS,
    "CROSS_CLOUD_JITTER_MS": MILLISECONDS,
    "CROSS_CLOUD_LOSS_PERCENT": number(0, 50, "percent; `scripts/clouds cut` drops everything"),
    "CROSS_CLOUD_BANDWIDTH_MBIT": BANDWIDTH,
    "RAFT_HEARTBEAT_MS": number(5, 10000, "milliseconds", whole=True),
    "RAFT_ELECTION_TIMEOUT_MS": number(50, 60000, "milliseconds", whole=True),
    "SIM_DELAY_METHOD": matching("auto|netem|nfqueue", "auto, netem or nfqueue"),
    "SIM_SUBNET": private_subnet,
    "SIM_PREFIX": matching(r"[a-z0-9][a-z0-9-]{0,30}", "up to 31 lower-case letters, digits and dashes"),
    "SANDSTORE_IMAGE": IMAGE,
    "WORKER_IMAGE": IMAGE,
    "MINIO_IMAGE": IMAGE,
    "NODE_CPUS": CPUS,
    "WORKER_CPUS": CPUS,
    "NODE_MEMORY": MEMORY,
    "WORKER_MEMORY": MEMORY,
    "WORKER_LEASE_TTL_S": number(2, 3600, "seconds", whole=True),
    "LOG_LEVEL": matching("debug|info|warn|warning|error", "debug, info, warn or error"),
    # MinIO's client takes the keys as part of a URL.
    "S3_ACCESS_KEY": matching(r"[\w.-]{3,}", "at least 3 letters, digits, dots, dashes and underscores"),
    "S3_SECRET_KEY": matching(r"[\w.+=-]{16,}", "at least 16 letters, digits and characters of ._+=-"),
    **dict.fromkeys(PORTS, number(0, 65535, "TCP port; 0: any free one", whole=True)),
}


def defaults() -> dict[str, str]:
    """The defaults are written once, in the Compose files."""
    text = "".join(path.read_text() for path in DEPLOY.glob("*.yaml"))
    return {name: value for name, value in re.findall(r"\$\{(\w+):-([^}]*)\}", text) if name in RULES}


def parse_env_file(text: str) -> dict[str, str]:
    """Accepts what Compose does: `export`, quotes and comments. Variables are not expanded."""
    lines = re.finditer(r"""^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*(?:"(.*?)"|'(.*?)'|(.*?))(?:[ \t]+\#.*)?\s*?$""",
                        text, re.MULTILINE)
    return {line[1]: line[2] or line[3] or line[4] or "" for line in lines}


def read(environment: Mapping[str, str], env_file: Path = ROOT / ".env") -> dict[str, str]:
    """Returns every setting, not yet validated. The environment overrides the file; an empty value is the default."""
    given = parse_env_file(env_file.read_text(encoding="utf-8-sig")) if env_file.exists() else {}
    given.update(environment)
    return {name: given.get(name) or default for name, default in defaults().items()}


def validate(settings: Mapping[str, str]) -> None:
    """Raises SettingsError."""
    problems = [f"{name}={'...' if 'SECRET' in name else value}: expected {expected}"
                for name, value in settings.items() if value and (expected := RULES[name](value))]
    if problems := problems or conflicts(settings):
        raise SettingsError("\n".join(problems))


def conflicts(settings: Mapping[str, str]) -> list[str]:
    def show(name: str) -> str:
        return f"{name}={settings[name]}"

    problems = []
    election_ms = int(settings["RAFT_ELECTION_TIMEOUT_MS"])
    if election_ms < HEARTBEATS_PER_ELECTION * int(settings["RAFT_HEARTBEAT_MS"]):
        problems.append(f"{show('RAFT_ELECTION_TIMEOUT_MS')} must be at least {HEARTBEATS_PER_ELECTION} times "
                        f"{show('RAFT_HEARTBEAT_MS')}, or a late heartbeat would cause an election")
    fastest = min((name for name in ("CROSS_CLOUD_LATENCY_MS", "AZURE_LATENCY_MS") if settings[name]),
                  key=lambda name: float(settings[name]))
    if election_ms < 2 * float(settings[fastest]):
        problems.append(f"{show('RAFT_ELECTION_TIMEOUT_MS')} must be at least twice {show(fastest)}, because an "
                        "election takes two round trips")
    if float(settings["CROSS_CLOUD_JITTER_MS"]) > float(settings[fastest]):
        problems.append(f"{show('CROSS_CLOUD_JITTER_MS')} must not exceed {show(fastest)}")
    problems += [f"{show(name)} and {show(other)} must differ" for index, name in enumerate(PORTS)
                 for other in PORTS[index + 1:] if settings[name] == settings[other] != "0"]
    return problems
