"""Writes docs/reference/commands.md: an index of the commands, and the flags that go into configuration files."""
import re
import textwrap
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from .model import Command, Flag, FlagGroup, capitalized, note_blocks

SHARED_COMMANDS_MIN = 3
SHARED_ROWS_MIN = 6
TABLE_ROWS_MAX = 20
# These are configured in files, often on a machine without the program, so the page has their whole help.
DESCRIBED_IN_FULL = ("sandstore node", "sandstore mount", "mount.sandstore")
# Headings of the shared groups, by the name of a group's first flag. Where different flags have the same name, the
# first heading goes to the one that more commands take. A group without a heading is listed under each command.
SHARED_HEADINGS = {
    "actor": ["Trace filter flags"],
    "encryption": ["Encryption mode flags"],
    "encryption-key": ["Encryption key flags"],
    "endpoint-url": ["S3 endpoint flags"],
    "etcd-endpoints": ["etcd discovery flags"],
    "exclude": ["Filter flags"],
    "json": ["JSON flag"],
    "profile": ["Profile flag"],
    "read-any-node": ["Follower read flag"],
    "role": ["Permission flags"],
    "servers": ["Connection flags"],
    "settings-file": ["Settings flag"],
    "table": ["Table flag"],
    "timeout": ["Timeout flag", "Command timeout flag"],
    "tls": ["Security flags"],
}
# Nearly every client takes all of these groups, so one link stands for them.
CLIENT_HEADINGS = ("Connection flags", "Security flags", "Profile flag", "Settings flag")

INTRODUCTION = """\
# Commands, flags and environment variables

This page lists every command with its flags. It describes the flags of a [node](#sandstore-node) and of a
[mount](#sandstore-mount), and those that [several commands share](#shared-flags). For the other flags and a command's
exit statuses, run `sandstore COMMAND --help-all` or `man sandstore-COMMAND`. `--help` shows an example.

- Write a flag as `--name=value` or `--name value`. Turn a boolean flag off with `--no-name`.
- The variable of `--some-name` is `SANDSTORE_SOME_NAME`, unless the flag's description says otherwise. Of several
  variables, the first that is not empty is used. [Configuration](configuration.md) has the order of precedence.
- `scripts/reference` generates this page from the default build. [Other builds](builds.md) have fewer commands."""


def page(program: Command, helpers: Sequence[Command], other_builds: Sequence[FlagGroup]) -> str:
    """Returns the page for `program`, the separate programs in `helpers`, and flags that only other builds have."""
    top_level = [*program.subcommands, *helpers]
    shared = _shared_groups([command for top in top_level for command in top.walk()])
    described = [command for command in top_level if command.name in DESCRIBED_IN_FULL]
    single = [command for command in top_level if not command.subcommands and command not in described]
    blocks = [INTRODUCTION, "## Commands without subcommands", _command_table(single, shared, [])]
    for command in top_level:
        if command.subcommands:
            blocks += _family_section(command, shared)
    for command in described:
        blocks += _full_section(command, shared)
    blocks += ["## Client flags",
               f"A client takes these shared flags: {', '.join(map(_shared_link, CLIENT_HEADINGS))}.",
               "## Shared flags"]
    for heading, group in shared.items():
        blocks += [f"### {heading}", *_flag_tables([group])]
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


def _shared_by(commands: Sequence[Command], shared: dict[str, FlagGroup]) -> list[str]:
    """Returns the headings of the shared groups that all of `commands` take."""
    return [heading for heading, group in shared.items()
            if all(group.flags[0] in command.flags for command in commands)]


def _own_groups(command: Command, shared: dict[str, FlagGroup]) -> list[FlagGroup]:
    listed = {flag for group in shared.values() for flag in group.flags}
    own = [FlagGroup(group.title, tuple(flag for flag in group.flags if flag not in listed))
           for group in command.groups]
    return [group for group in own if group.flags]


def _family_section(family: Command, shared: dict[str, FlagGroup]) -> Iterator[str]:
    leaves = [command for command in family.walk() if not command.subcommands]
    yield f"## {family.name}"
    yield _prose(capitalized(family.summary))
    if common := _shared_by(leaves, shared):
        yield f"Shared flags: {', '.join(_shared_links(common))}."
    yield _command_table(leaves, shared, common)


def _full_section(command: Command, shared: dict[str, FlagGroup]) -> Iterator[str]:
    yield f"## {command.name}"
    yield _prose(capitalized(command.summary))
    yield _code("\n".join(command.usage))
    if used := _shared_by([command], shared):
        yield f"Shared flags: {', '.join(_shared_links(used))}."
    yield from _flag_tables(_own_groups(command, shared))
    for is_preformatted, text in note_blocks(command.notes):
        yield _code(text) if is_preformatted else _prose(text)


def _flag_tables(groups: Sequence[FlagGroup]) -> Iterator[str]:
    """One table, unless it would be too long to scan or a group's title has a remark in parentheses."""
    flags = [flag for group in groups for flag in group.flags]
    if len(flags) > TABLE_ROWS_MAX or any("(" in group.title for group in groups):
        for group in groups:
            yield f"**{_escaped(group.title)}**"
            yield _flag_table(group.flags)
    elif flags:
        yield _flag_table(flags)


def _command_table(commands: Iterable[Command], shared: dict[str, FlagGroup], common: Sequence[str]) -> str:
    """`common` has the headings of the shared flags that the section has already named."""
    rows = []
    for command in commands:
        usage = "<br>".join(f"`{line.removeprefix('sandstore ').replace(' [flags]', '')}`" for line in command.usage)
        named = re.findall(r"--([\w-]+)", usage)
        flags = [f"`--{flag.name}`" for group in _own_groups(command, shared) for flag in group.flags
                 if flag.name not in named]
        links = _shared_links([heading for heading in _shared_by([command], shared) if heading not in common])
        rows.append([usage, _escaped(command.brief), ", ".join(flags + links)])
    return _table(["command", "summary", "further flags"], rows)


def _flag_table(flags: Iterable[Flag]) -> str:
    rows = [[", ".join(f"`{spelling}`" for spelling in flag.spellings),
             _escaped(flag.value) or "boolean",
             {None: "required", "none": "none"}.get(flag.default, f"`{flag.default}`"),
             _description(flag)] for flag in flags]
    return _table(["flag", "value", "default", "description"], rows)


def _description(flag: Flag) -> str:
    """Leaves out what the introduction's rule for variables already says."""
    text = _escaped(flag.description)
    if flag.variables == ("SANDSTORE_" + flag.name.upper().replace("-", "_"),):
        return text
    return f"{text} ({', '.join(f'`{variable}`' for variable in flag.variables) or 'no variable'})"


def _table(header: list[str], rows: list[list[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in [header, *rows]]
    return "\n".join([lines[0], "|" + "---|" * len(header), *lines[1:]])


def _shared_links(headings: Sequence[str]) -> list[str]:
    if set(CLIENT_HEADINGS) <= set(headings):
        headings = ["Client flags", *(heading for heading in headings if heading not in CLIENT_HEADINGS)]
    return [_shared_link(heading) for heading in headings]


def _shared_link(heading: str) -> str:
    text = heading.rpartition(" flag")[0]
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
