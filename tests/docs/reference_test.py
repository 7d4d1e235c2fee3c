"""scripts/reference: docs/reference/commands.md is current and complete, and the man pages and the completion work."""
import gzip
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]
BINARY_DIR = Path(os.environ.get("SANDSTORE_BINARY_DIR", SOURCE_DIR / "build/release")).absolute()
PAGE = SOURCE_DIR / "docs/reference/commands.md"

sys.path[:0] = str(SOURCE_DIR / "scripts"), str(SOURCE_DIR / "tests/cluster")
from harness import SANDSTORE
from reference_tool.markdown import SHARED_HEADINGS  # noqa: E402

PROGRAM = Path(SANDSTORE).absolute()  # In the gate, the static program, which starts faster.


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


def reference(program, *arguments):
    return run("python3", "-B", SOURCE_DIR / "scripts/reference", "--program", program, *arguments)


def needs(tool):
    return unittest.skipUnless(shutil.which(tool) or os.environ.get("SANDSTORE_TEST_NEEDS_TOOLS"), f"needs {tool}")


def flags_in(text):
    return set(re.findall(r"^\| `--([\w-]+)`", text, re.MULTILINE))


def documented_flags():
    """By command, the flags in its row or section of the page, and in the shared sections that apply to it."""
    sections = dict(re.findall(r"^#+ (.+)\n((?:(?!#+ ).*\n)*)", PAGE.read_text(), re.MULTILINE))
    by_anchor = {title.lower().replace(" ", "-"): text for title, text in sections.items()}

    def linked(text):
        targets = [by_anchor[anchor] for anchor in re.findall(r"\]\(#(.+?)\)", text)]
        return flags_in("".join(targets)).union(*map(linked, targets))

    found = {}
    for title, text in sections.items():
        common = linked("".join(re.findall(r"^Shared flags: .*", text, re.MULTILINE)))
        rows = re.findall(r"^\| `([a-z][\w-]*(?: [a-z][\w-]*)*)([ `].*?) \| .* \| (.*) \|$", text, re.MULTILINE)
        for name, usage, further in rows:
            found[f"sandstore {name}"] = common | linked(further) | set(re.findall(r"--([\w-]+)", usage + further))
        if not rows and title.startswith("sandstore "):
            found[title] = common | flags_in(text)
    return found


class GeneratedTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.output = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        done = reference(PROGRAM, "--page", cls.output / "commands.md", "--man", cls.output,
                         "--completion", cls.output)
        if done.returncode != 0:
            raise AssertionError(done.stderr)

    def require_default_build(self):
        built = json.loads(run(PROGRAM, "version", "--json").stdout)["modules"]
        default = run(SOURCE_DIR / "scripts/build-profile", "--selection", "PROFILE=default-etcd").stdout.split()
        if any(f"{option}={value}" not in default for option, value in built.items()):
            self.skipTest("the page describes the default build")

    def test_page_is_current(self):
        self.require_default_build()
        self.assertEqual(PAGE.read_text().splitlines(), (self.output / "commands.md").read_text().splitlines(),
                         "docs/reference/commands.md is stale: run scripts/reference")

    def test_page_gives_each_command_the_flags_of_its_help(self):
        self.require_default_build()
        commands = documented_flags()
        self.assertLessEqual({"sandstore fs ls", "sandstore cp", "sandstore node"}, set(commands))
        helps = [(command, [PROGRAM, *command.split()[1:]]) for command in commands]
        for command, words in [*helps, ("sandstore smoke", [BINARY_DIR / "smoke"])]:
            with self.subTest(words):
                shown = re.findall(r"^  --(?:\[no-\])?([\w-]+)", run(*words, "--help-all").stdout, re.MULTILINE)
                self.assertEqual(commands[command], set(shown) - {"help", "version"})

    def test_page_has_every_flag_of_the_sources(self):
        sources = "\n".join(path.read_text() for folder in ("runtime", "net", "client", "services", "apps")
                            for path in (SOURCE_DIR / folder).rglob("*.cc"))
        defined = re.findall(r"^\s*DEFINE_(?:bool|string|u?int32|u?int64|double)\(\s*(\w+)", sources, re.MULTILINE)
        self.assertIn("data_dir", defined)
        # A command may offer a flag under another name: "name=defined", or the field's name for record_FIELD.
        offered = {flag: name for name, flag in re.findall(r'"([\w-]+)=(\w+)"', sources)}
        names = {offered.get(flag, flag).removeprefix("record_").replace("_", "-") for flag in defined}
        self.assertEqual(names.difference(flags_in(PAGE.read_text()), *documented_flags().values()), set())

    def test_page_has_defaults_and_short_environment_names(self):
        page = (self.output / "commands.md").read_text()
        self.assertRegex(page, r"`--data-dir` \|.*\| `/var/lib/sandstore` \|.*`SANDSTORE_DATA_DIR`, `DATA_DIR`\) \|")
        self.assertRegex(page, r"`--node-id` \|.*\| required \|")

    def test_shared_groups_have_names_and_every_name_is_in_use(self):
        self.require_default_build()
        shared = (self.output / "commands.md").read_text().partition("\n## Shared flags\n")[2].partition("\n## ")[0]
        self.assertCountEqual(re.findall(r"^### (.+)", shared, re.MULTILINE), sum(SHARED_HEADINGS.values(), []))

    @needs("groff")
    def test_man_pages_render_without_warnings(self):
        rendered = {}
        for path in self.output.glob("man?/*.gz"):
            done = run("groff", "-man", "-ww", "-Tutf8", "-P-cbou", input=gzip.decompress(path.read_bytes()).decode())
            self.assertEqual((done.returncode, done.stderr), (0, ""), path.name)
            rendered[path.name] = " ".join(done.stdout.split())
        self.assertIn("sandstore-fs(1)", rendered["sandstore.1.gz"])
        self.assertIn("--[no-]long, -l", rendered["sandstore-fs-ls.1.gz"])
        self.assertIn("SANDSTORE_DATA_DIR, DATA_DIR. Default: /var/lib/sandstore", rendered["sandstore-node.1.gz"])

    def bash_completes(self, *words):
        """The last word is the one at the cursor."""
        done = run("bash", "-c", f"""
            . {shlex.quote(str(self.output))}/bash-completion/completions/sandstore
            COMP_WORDS=(sandstore {shlex.join(words)}) COMP_CWORD={len(words)}
            "$(complete -p sandstore | sed -E 's/.*-F ([^ ]+).*/\\1/')"
            echo "${{COMPREPLY[@]}}" """)
        self.assertEqual(done.stderr, "")
        return done.stdout.split()

    def test_bash_completes_commands_flags_and_values(self):
        self.assertEqual(self.bash_completes("clu"), ["cluster"])
        self.assertEqual(self.bash_completes("fs", "mkd"), ["mkdir"])
        self.assertEqual(self.bash_completes("fs", "mkdir", "/a", "--par"), ["--parents"])
        self.assertEqual(self.bash_completes("node", "--log-format", ""), ["text", "json"])
        self.assertEqual(self.bash_completes("node", "--log-format", "="), ["text", "json"])
        self.assertEqual(self.bash_completes("node", "--log-format", "=", "j"), ["json"])

    def test_bash_offers_nothing_that_the_command_does_not_take(self):
        self.assertEqual(self.bash_completes("fs", "ls", "--par"), [])
        self.assertEqual(self.bash_completes("fs", "put", "l"), [])
        self.assertEqual(self.bash_completes("fs", "unknown", "l"), [])
        self.assertEqual(self.bash_completes("node", "--data-dir", ""), [])

    @needs("fish")
    def test_fish_completes_commands_flags_and_values(self):
        script = self.output / "fish/vendor_completions.d/sandstore.fish"
        for typed, expected in [("clu", "cluster"), ("fs mkd", "mkdir"), ("fs mkdir /a --par", "--parents"),
                                ("node --log-format j", "json")]:
            done = run("fish", "--no-config", "-c", f"source '{script}'; complete -C 'sandstore {typed}'",
                       cwd=self.output, env={"PATH": os.environ["PATH"], "HOME": str(self.output)})
            self.assertEqual((re.findall(r"^\S+", done.stdout, re.MULTILINE), done.stderr), ([expected], ""))

    @needs("zsh")
    def test_zsh_completes_commands_flags_and_values(self):
        # zsh completes only in its line editor, which needs a terminal. The function prints the completed line.
        script = """
            zmodload zsh/zpty
            zpty shell zsh -fi
            zpty -w shell "fpath=($1 \\$fpath); autoload compinit; compinit -uD"
            zpty -w shell 'sandstore() { print -r -- "<<$*>>"; exit }'
            zpty -w shell "sandstore $2"
            zpty -r shell"""
        for typed, expected in [("clu\t", "cluster"), ("fs mkd\t/a --par\t", "fs mkdir /a --parents"),
                                ("node --log-fo\tj\t", "node --log-format=json")]:
            done = run("zsh", "-fc", script, "zsh", self.output / "zsh/vendor-completions", typed, timeout=60,
                       cwd=self.output)
            self.assertIn(f"<<{expected}>>", done.stdout)


class UnknownHelpTest(unittest.TestCase):
    FLAG = "  --size SIZE\n      the size\n      Accepts: bytes\n      Environment: SANDSTORE_SIZE. Default: 1\n"

    def generate(self, listing="  node  Run it\n", flags=FLAG, status=0):
        """Runs the generator on a program with one command. Returns its result and the page, if it wrote one."""
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        overview = f"A store.\n\nUsage: sandstore COMMAND\n\n{listing}\nNotes.\n"
        command = f"Run it.\n\nUsage: sandstore node\n\nOptions\n{flags}\nHelp\n  --help, -h\n      Show this text.\n"
        program, page = directory / "program", directory / "page.md"
        program.write_text(f'#!/bin/sh\n[ "$1" = node ] || exec printf %s {shlex.quote(overview)}\n'
                           f"printf %s {shlex.quote(command)}\nexit {status}\n")
        program.chmod(0o755)
        return reference(program, "--page", page), page.read_text() if page.exists() else None

    def test_known_layout_is_accepted(self):
        done, page = self.generate()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("| `--size` | bytes | `1` | the size |", page)

    def test_flag_without_a_variable_says_so(self):
        flag = self.FLAG.replace("Environment: SANDSTORE_SIZE", "Not read from the environment")
        done, page = self.generate(flags=flag)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("| `--size` | bytes | `1` | the size (no variable) |", page)

    def test_flag_without_a_rule_or_a_default(self):
        for placeholder, value in [("FILE", "text"), ("on|off", r"on\|off")]:
            flag = f"  --log {placeholder}, -l\n      the log\n      Environment: SANDSTORE_LOG.\n"
            done, page = self.generate(flags=flag)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(f"| `--log`, `-l` | {value} | none | the log |", page)

    def test_unknown_layout_fails_and_writes_nothing(self):
        for change, message in [({"listing": "  node: Run it\n"}, "node: Run it"),
                                ({"listing": "  node  Run it\n\nMore\n  walk  Walk\n"}, "walk"),
                                ({"flags": "  --size SIZE\n      the size\n" + self.FLAG}, "--size"),
                                ({"flags": self.FLAG + "  -x\n      more\n"}, "-x"),
                                ({"status": 3}, "`sandstore node --help-all`: exit status 3")]:
            with self.subTest(change):
                done, page = self.generate(**change)
                self.assertEqual((done.returncode, page), (1, None))
                self.assertIn(message, done.stderr)


if __name__ == "__main__":
    unittest.main()
