"""Runs the program with --help-all and parses the output.

The two layouts come from help_text() in runtime/flags.cc (a command with flags) and from overview() in
apps/common/subcommands.cc (a list of commands, like the program's own help). Anything else raises HelpError, so that
a changed layout cannot silently drop a command or a flag.
"""
import os
import re
import subprocess
from pathlib import Path

from .model import Command, Flag, FlagGroup

HELP_TIMEOUT_S = 60
WORDS_MAX = 4  # Ends the walk if a command ignores its arguments and lists itself again.

HEAD = re.compile(r"(?P<summary>.+?)\n\nUsage: (?P<usage>.+?)\n\n(?P<body>.+)", re.DOTALL)
HELP_GROUP = re.compile(r"^Help\n  --help, -h\n {6}.+\n(?:  --version\n {6}.+\n)?(?=\n|\Z)", re.MULTILINE)
COMMAND_LINE = re.compile(r"  (?P<name>[a-z][a-z0-9-]*)(?: \S+)* {2,}(?P<brief>\S.*)")
FLAG = re.compile(
    r"  --(?P<boolean>\[no-\])?(?P<name>[a-z0-9][a-z0-9-]*)(?: (?P<placeholder>\S+?))??(?P<letters>(?:, -\w)*)\n"
    r" {6}(?P<description>\S.*(?:\n(?!  --).+)*?)\n"
    r"(?: {6}Accepts: (?P<accepts>.+)\n)?"
    r" {6}(?:Environment: (?P<variables>\w+(?:, \w+)*)|Not read from the environment)\."
    r"(?: (?P<required>Required\.)| Default: (?P<default>.+))?"
)


class HelpError(Exception):
    """The help cannot be obtained, or it has an unknown layout."""


def read_program(program: Path, name: str) -> Command:
    """Returns the tree of commands of `program`, which is run with `name` as argv[0]."""
    return _read(program, (name,), "")


def _read(program: Path, words: tuple[str, ...], brief: str) -> Command:
    try:
        if len(words) > WORDS_MAX:
            raise HelpError("commands are nested too deeply")
        head = HEAD.fullmatch(_run(program, words))
        if head is None:
            raise HelpError('expected a summary, an empty line and "Usage: "')
        summary = " ".join(head["summary"].removeprefix(" ".join(words) + ": ").split())
        usage = tuple(line.strip() for line in head["usage"].splitlines())
        if help_group := HELP_GROUP.search(head["body"]):
            groups = _flag_groups(head["body"][: help_group.start()])
            notes = head["body"][help_group.end() :].strip("\n")
            return Command(words, brief or summary, summary, usage, notes, groups)
        listing, _, notes = head["body"].partition("\n\n")
        listed = [_listed_command(line) for line in listing.splitlines()]
        if stray := re.search(r"^  (?:--|[a-z][a-z0-9-]* {2,}\S).*", notes, re.MULTILINE):
            raise HelpError(f"a command or flag follows the list of commands: {stray[0]!r}")
    except HelpError as error:
        raise HelpError(f"cannot read `{' '.join(words)} --help-all`: {error}") from None
    subcommands = tuple(_read(program, (*words, name), line) for name, line in listed)
    return Command(words, brief or summary, summary, usage, notes.strip("\n"), subcommands=subcommands)


def _run(program: Path, words: tuple[str, ...]) -> str:
    # The caller's settings must not reach the program: the result is the same on every machine.
    environment = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}
    try:
        done = subprocess.run([*words, "--help-all"], executable=program, env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, encoding="utf-8", timeout=HELP_TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise HelpError(str(error)) from error
    if done.returncode != 0:
        raise HelpError(f"exit status {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def _listed_command(line: str) -> tuple[str, str]:
    match = COMMAND_LINE.fullmatch(line)
    if match is None:
        raise HelpError(f"expected a command and its summary, found {line!r}")
    return match["name"], match["brief"]


def _flag_groups(text: str) -> tuple[FlagGroup, ...]:
    groups = []
    for paragraph in filter(None, text.split("\n\n")):
        title, *entries = re.split(r"\n(?=  --)", paragraph)
        if not entries or "\n" in title or title.startswith(" "):
            raise HelpError(f"expected a title followed by flags, found {paragraph!r}")
        groups.append(FlagGroup(title, tuple(_flag(entry) for entry in entries)))
    return tuple(groups)


def _flag(entry: str) -> Flag:
    match = FLAG.fullmatch(entry)
    if match is None or bool(match["boolean"]) == bool(match["placeholder"]):
        raise HelpError(f"expected a flag with its description, environment variables and default, found {entry!r}")
    placeholder = match["placeholder"] or ""
    return Flag(
        name=match["name"],
        value=match["accepts"] or ("text" if placeholder.isalpha() else placeholder),
        letters=tuple(re.findall(r"-(\w)", match["letters"])),
        description=" ".join(match["description"].split()),
        variables=tuple(match["variables"].split(", ")) if match["variables"] else (),
        default=None if match["required"] else match["default"] or "none",
        placeholder=placeholder,
    )
