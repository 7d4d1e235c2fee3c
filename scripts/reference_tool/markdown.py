"""Writes docs/reference/commands.md."""
import re
import textwrap
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from .model import Command, Flag, FlagGroup, capitalized, note_blocks

SHARED_COMMANDS_MIN = 3
SHARED_ROWS_MIN = 6
TABLE_ROWS_MAX = 20
# Headings of the shared groups, by the name of a group's first flag. Where different flags have the same name, the
# first heading goes to the one that more commands take. A group without a heading is listed under each command.
SHARED_HEADINGS = {
    "actor": ["Trace filter flags"],
    "encryption": ["Encryption mode flags"],
    "encryption-key": ["Encryption key flags"],
    "endpoint-url": ["S3 endpoint flags"],
    "etcd-endpoints": ["etcd discovery flags"],
    "exclude": ["S3 transfer flags"],
    "json": ["JSON output flag"],
    "profile": ["Profile flag"],
    "read-any-node": ["Follower read flag"],
    "role": ["Permission flags"],
    "servers": ["Cluster address flag"],
    "settings-file": ["Settings file flag"],
    "table": ["Table flag"],
    "timeout": ["Operation timeout flag", "Command timeout flag"],
    "tls": ["TLS and cluster key flags"],
}

INTRODUCTION = """\
# Commands, flags and environment variables

This page is generated from the `--help-all` output of the default build. To change it, edit the help in the source,
build, and run `scripts/reference`. [Other builds](builds.md) have fewer commands and flags.

- Write a flag as `--name=value` or `--name value`. Turn a boolean flag off with `--no-name`.
- The command line takes precedence over the environment. Of a flag's variables, the first that is not empty is used.
- Flags that all subcommands of a command take are named once, in that command's section.
- Every command accepts `--help` and `--help-all`, and every command without subcommands accepts `--version`."""


def page(program: Command, helpers: Sequence[Command], other_builds: Sequence[FlagGroup]) -> str:
    """Returns the page for `program`, the separate programs in `helpers`, and flags that only other builds have."""
    top_level = [*program.subcommands, *helpers]
    shared = _shared_groups([command for top in top_level for command in top.walk()])
    blocks = [INTRODUCTION, _command_table(top_level), "## Shared flags"]
    for heading, group in shared.items():
        blocks += [f"### {heading}", *_flag_tables([group])]
    for command in top_level:
        blocks += _section(command, shared, 2, "", [])
    if other_builds:
        blocks.append("## Flags of other builds")
    for group in other_builds:
        blocks += [f"With `{group.title}`:", _flag_table(group.flags)]
    return "\n\n".join(blocks) + "\n"


def _shared_groups(commands: Sequence[Command]) -> dict[str, FlagGroup]:
    """Returns, by heading, the sets of flags that always occur together and in enough commands to list them once."""
    users: dict[Flag, list[str]] = defaultdict(list)
    titles: dict[Flag, str] = {}
    for command in commands:
        for group in command.groups:
            for flag in group.flags:
                users[flag].append(command.name)
                titles.setdefault(flag, group.title)
    together: dict[tuple[str, ...], list[Flag]] = defaultdict(list)
    for flag, names in users.items():
        together[tuple(names)].append(flag)
    shared = {}
    for sharing, flags in sorted(together.items(), key=lambda item: -len(item[0])):
        unused = [heading for heading in SHARED_HEADINGS.get(flags[0].name, []) if heading not in shared]
        if unused and len(sharing) >= SHARED_COMMANDS_MIN and len(sharing) * len(flags) >= SHARED_ROWS_MIN:
            shared[unused[0]] = FlagGroup(titles[flags[0]], tuple(flags))
    return shared


def _section(command: Command, shared: dict[str, FlagGroup], level: int, parent_notes: str,
             inherited: Sequence[str]) -> Iterator[str]:
    """`inherited` has the headings of the shared flags that an enclosing section has already named."""
    yield f"{'#' * level} {command.name}"
    yield _prose(capitalized(command.summary))
    if not command.subcommands:
        yield _code("\n".join(command.usage))
    leaves = [below for below in command.walk() if not below.subcommands]
    used = [heading for heading, group in shared.items() if all(group.flags[0] in leaf.flags for leaf in leaves)]
    listed = {flag for heading in used for flag in shared[heading].flags}
    own = [FlagGroup(group.title, tuple(flag for flag in group.flags if flag not in listed))
           for group in command.groups]
    yield from _flag_tables([group for group in own if group.flags])
    if links := [_link(heading, heading) for heading in used if heading not in inherited]:
        yield ("All subcommands take: " if command.subcommands else "Also takes: ") + ", ".join(links) + "."
    if command.notes != parent_notes:
        for is_preformatted, text in note_blocks(command.notes):
            yield _code(text) if is_preformatted else _prose(text)
    for subcommand in command.subcommands:
        yield from _section(subcommand, shared, level + 1, command.notes, used)


def _flag_tables(groups: Sequence[FlagGroup]) -> Iterator[str]:
    """One table, unless it would be too long to scan or a group's title has a remark in parentheses."""
    flags = [flag for group in groups for flag in group.flags]
    if len(flags) > TABLE_ROWS_MAX or any("(" in group.title for group in groups):
        for group in groups:
            yield f"**{_escaped(group.title)}**"
            yield _flag_table(group.flags)
    elif flags:
        yield _flag_table(flags)


def _command_table(commands: Iterable[Command]) -> str:
    rows = [[_link(f"`{' '.join(command.words[1:]) or command.name}`", command.name), _escaped(command.brief)]
            for command in commands]
    return _table(["command", "summary"], rows)


def _flag_table(flags: Iterable[Flag]) -> str:
    rows = [[", ".join(f"`{spelling}`" for spelling in flag.spellings),
             _escaped(flag.value) or "boolean",
             {None: "required", "none": "none"}.get(flag.default, f"`{flag.default}`"),
             ", ".join(f"`{variable}`" for variable in flag.variables) or "none",
             _escaped(flag.description)] for flag in flags]
    return _table(["flag", "value", "default", "environment", "description"], rows)


def _table(header: list[str], rows: list[list[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in [header, *rows]]
    return "\n".join([lines[0], "|" + "---|" * len(header), *lines[1:]])


def _link(text: str, heading: str) -> str:
    anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
    return f"[{text}](#{anchor})"


def _code(text: str) -> str:
    return f"```text\n{textwrap.dedent(text)}\n```"


def _prose(text: str) -> str:
    return re.sub(r"^(?=[-+] |[#>])", r"\\", _escaped(text))


def _escaped(text: str) -> str:
    """Escapes what Markdown would interpret, except in the help's own `code spans`."""
    special = r"`[^`]*`|[\\*<~]|(?<!\w)_|\](?=\()"
    return re.sub(special, lambda match: match[0] if match[0].startswith("`") else "\\" + match[0], text)
