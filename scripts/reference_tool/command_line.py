"""Generates the command reference, man pages and shell completion from the --help output of the built program.

Without --page, --man or --completion, it rewrites docs/reference/commands.md.
"""
import argparse
import gzip
import sys
from pathlib import Path

from . import completion, man, markdown
from .help_text import HelpError, read_program
from .model import Command
from .other_builds import flags_of_other_builds

SOURCE_DIR = Path(__file__).resolve().parents[2]


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/reference", description=__doc__)
    parser.add_argument("--program", type=Path, default=SOURCE_DIR / "build/release/sandstore", metavar="FILE",
                        help="the program to describe (default: build/release/sandstore)")
    parser.add_argument("--page", type=Path, metavar="FILE", help="write the Markdown reference to this file")
    parser.add_argument("--man", type=Path, metavar="DIR", help="write compressed man pages to DIR/man1 and DIR/man8")
    parser.add_argument("--completion", type=Path, metavar="DIR",
                        help="write bash, zsh and fish completion, with the layout of /usr/share")
    arguments = parser.parse_args()
    if not (arguments.page or arguments.man or arguments.completion):
        arguments.page = SOURCE_DIR / "docs/reference/commands.md"
    try:
        _generate(arguments.program.absolute(), arguments.page, arguments.man, arguments.completion)
    except (HelpError, OSError) as error:
        print(f"reference: {error}", file=sys.stderr)
        return 1
    return 0


def _generate(executable: Path, page: Path | None, man_dir: Path | None, completion_dir: Path | None) -> None:
    program = read_program(executable, "sandstore")
    helpers = []
    if any(command.name == "sandstore mount" for command in program.subcommands):
        helpers.append(read_program(SOURCE_DIR / "scripts/packaging/mount.sandstore", "mount.sandstore"))
    if page:
        _write(page, markdown.page(program, helpers, flags_of_other_builds(SOURCE_DIR, program)).encode())
    if man_dir:
        for command in program.walk():
            _write_man_page(man_dir, command, 1)
        for helper in helpers:
            _write_man_page(man_dir, helper, 8)
    if completion_dir:
        _write(completion_dir / "bash-completion/completions/sandstore", completion.bash(program).encode())
        _write(completion_dir / "zsh/vendor-completions/_sandstore", completion.zsh(program).encode())
        _write(completion_dir / "fish/vendor_completions.d/sandstore.fish", completion.fish(program).encode())


def _write_man_page(directory: Path, command: Command, section: int) -> None:
    content = gzip.compress(man.page(command, section).encode(), compresslevel=9, mtime=0)
    _write(directory / f"man{section}/{man.page_name(command)}.{section}.gz", content)


def _write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
