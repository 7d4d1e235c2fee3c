"""Writes a man page for each command."""
import re
from collections.abc import Iterator

from .model import Command, Flag, capitalized, note_blocks


def page_name(command: Command) -> str:
    return "-".join(command.words)


def page(command: Command, section: int) -> str:
    """Returns the roff source. It has no date or version, so that it depends on the help alone."""
    lines = [f'.TH "{_escaped(page_name(command).upper())}" {section} "" "Sandstore" "Sandstore Manual"',
             ".nh", ".ad l",
             ".SH NAME", f"{_escaped(page_name(command))} \\- {_escaped(command.brief.rstrip('.'))}",
             ".SH SYNOPSIS", "\n.br\n".join(_text(line) for line in command.usage),
             ".SH DESCRIPTION", _text(capitalized(command.summary))]
    for is_preformatted, text in note_blocks(command.notes):
        lines += [".PP", "\n.br\n".join(map(_text, text.splitlines())) if is_preformatted else _text(text)]
    if command.subcommands:
        lines.append(".SH COMMANDS")
    for subcommand in command.subcommands:
        lines += [".TP", f".BR {_escaped(page_name(subcommand))} (1)", _text(subcommand.brief)]
    if command.groups:
        lines.append(".SH OPTIONS")
    for group in command.groups:
        lines += [".SS", _text(group.title)]
        for flag in group.flags:
            lines += _flag(flag)
    if command.words != ("sandstore",):
        parent = "-".join(command.words[:-1]) or "sandstore"
        lines += [".SH SEE ALSO", f".BR {_escaped(parent)} (1)"]
    return "\n".join(lines) + "\n"


def _flag(flag: Flag) -> Iterator[str]:
    spellings = [f"--{'' if flag.value else '[no-]'}{flag.name}", *flag.spellings[1:]]
    yield ".TP"
    yield ", ".join(f"\\fB{_escaped(spelling)}\\fR" for spelling in spellings) + (
        f" \\fI{_escaped(flag.placeholder)}\\fR" if flag.value else "")
    yield _text(flag.description)
    yield ".br"
    if flag.value not in ("text", flag.placeholder):
        yield _text(f"Accepts: {flag.value}")
        yield ".br"
    variables = f"Environment: {', '.join(flag.variables)}." if flag.variables else "Not read from the environment."
    yield _text(variables + {None: " Required.", "none": ""}.get(flag.default, f" Default: {flag.default}"))


def _text(text: str) -> str:
    """A line that roff cannot take for a request, with `code spans` in bold."""
    return "\\&" + re.sub(r"\\\(ga(.*?)\\\(ga", r"\\fB\1\\fR", _escaped(text))


def _escaped(text: str) -> str:
    """Keeps ASCII characters as they are typed, so that a command can be copied from the page."""
    names = {"\\": "\\e", "-": "\\-", "'": "\\(aq", '"': "\\(dq", "`": "\\(ga", "~": "\\(ti", "^": "\\(ha"}
    return "".join(names.get(c, c) if c.isascii() else f"\\[u{ord(c):04X}]" for c in text)
