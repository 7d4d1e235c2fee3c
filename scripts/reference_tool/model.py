"""Commands and flags, as the program's help describes them."""
import re
from collections.abc import Iterator
from dataclasses import dataclass


@dataclass(frozen=True)
class Flag:
    name: str  # Without the leading dashes.
    value: str  # What the flag accepts; empty for a boolean flag.
    letters: tuple[str, ...]
    description: str
    variables: tuple[str, ...]  # Environment variables, in order of precedence.
    default: str | None  # None if the flag is required; "none" if it is empty.
    placeholder: str = ""  # Stands for the value: "TIME" or "text|json".

    @property
    def spellings(self) -> list[str]:
        return [f"--{self.name}", *(f"-{letter}" for letter in self.letters)]

    @property
    def choices(self) -> list[str]:
        """The accepted values, if they are a fixed set of words."""
        return self.value.split("|") if re.fullmatch(r"[\w-]+(\|[\w-]+)+", self.value) else []


@dataclass(frozen=True)
class FlagGroup:
    title: str
    flags: tuple[Flag, ...]


@dataclass(frozen=True)
class Command:
    """A command has either flags or subcommands."""

    words: tuple[str, ...]  # ("sandstore", "fs", "ls")
    brief: str  # Its line in the parent's list of commands.
    summary: str
    usage: tuple[str, ...]
    notes: str
    groups: tuple[FlagGroup, ...] = ()
    subcommands: tuple["Command", ...] = ()

    @property
    def name(self) -> str:
        return " ".join(self.words)

    @property
    def flags(self) -> list[Flag]:
        return [flag for group in self.groups for flag in group.flags]

    def walk(self) -> Iterator["Command"]:
        """Yields this command and all commands below it, in the order of the help."""
        yield self
        for subcommand in self.subcommands:
            yield from subcommand.walk()


def note_blocks(notes: str) -> Iterator[tuple[bool, str]]:
    """Splits notes into (is_preformatted, text). Indented or aligned lines keep their layout; the rest is prose."""
    for paragraph in re.split(r"\n{2,}", notes.strip("\n")):
        if re.search(r"^ |\S {2,}\S", paragraph, re.MULTILINE):
            yield True, paragraph
        elif paragraph:
            yield False, " ".join(paragraph.split())


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]
