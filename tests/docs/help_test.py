"""Every help fits on a screen, names all commands or targets, and has an example that the command accepts."""
import re
import shlex
import sys
import unittest

from reference_test import PROGRAM, SOURCE_DIR, run

sys.path.insert(0, str(SOURCE_DIR / "scripts"))
from reference_tool.help_text import read_program  # noqa: E402

ROWS, COLUMNS = 40, 120


def rows_of(text):
    return sum(max(1, -(-len(line) // COLUMNS)) for line in text.splitlines())


class HelpTest(unittest.TestCase):
    def test_every_command(self):
        for command in read_program(PROGRAM, "sandstore").walk():
            with self.subTest(command.name):
                text = run(PROGRAM, *command.words[1:], "--help").stdout
                self.assertLessEqual(rows_of(text), ROWS)
                self.assertLessEqual({below.words[-1] for below in command.subcommands}, set(re.split(r"[\s,]", text)))
                if command.subcommands:
                    continue
                shown = set(re.findall(r"^  --(?:\[no-\])?([\w-]+)", text, re.M))
                self.assertEqual("--help-all" in text, shown != {flag.name for flag in command.flags})
                example = re.search(r"^Example: sandstore (.*)", text, re.M)
                self.assertTrue(example, "add an example to apps/common/command_examples.cc")
                # The parser checks what precedes --version, and then runs nothing.
                done = run(PROGRAM, *shlex.split(example[1].partition(" -- ")[0]), "--version")
                self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_a_flag_of_a_server_that_accepts_zero_says_what_it_means(self):
        flags = [flag for command in read_program(PROGRAM, "sandstore").walk() for flag in command.flags
                 if command.words[1:] and command.words[1] in ("node", "mount") and re.search(r"\b0\b", flag.value)]
        self.assertGreater(len(flags), 20)
        self.assertEqual([flag.name for flag in flags if not re.search(r"\b0s?: ", flag.description)], [])

    def test_help_takes_a_subcommand(self):
        self.assertIn("Example: sandstore fs ls", run(PROGRAM, "help", "fs", "ls").stdout)

    def test_make_names_every_target(self):
        targets = set(re.findall(r"^([a-z0-9-]+):.*## ", (SOURCE_DIR / "Makefile").read_text(), re.M)) - {"help"}
        short, long = (run("make", "-s", goal, cwd=SOURCE_DIR).stdout for goal in ("help", "help-all"))
        self.assertLessEqual(rows_of(short), 24)
        self.assertLessEqual(targets, set(short.split()))
        self.assertEqual(targets, set(re.findall(r"^  make (\S+)", long, re.M)))


if __name__ == "__main__":
    unittest.main()
