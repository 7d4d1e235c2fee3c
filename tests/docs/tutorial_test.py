"""Step 4 of docs/guides/tutorial.md, in a copy of the checkout. tests/cluster/readme_test.py runs the other steps.

The copy gets the objects of the default build from ccache, so only the edited folder is compiled."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE_DIR / "tests/cluster"))
from readme_blocks import blocks_of

PAGE = SOURCE_DIR / "docs/guides/tutorial.md"
# The caller's make would pass on its selection of tests.
KEPT_VARIABLES = re.compile(r"PATH|HOME|LANG|LC_.*|TMPDIR|XDG_CACHE_HOME|CCACHE_.*|CXX|CXXFLAGS|JOBS")


class ChangeTheActor(unittest.TestCase):
    def setUp(self):
        self.clone = Path(self.enterContext(tempfile.TemporaryDirectory()), "sandstore")
        shutil.copytree(SOURCE_DIR, self.clone, symlinks=True, ignore=lambda folder, _: (
            (".git", ".cache", "build", "run") if Path(folder) == SOURCE_DIR else ("__pycache__",)))
        self.type_in("git init && git add actors/raft")

    def type_in(self, command, fails=False):
        environment = {name: value for name, value in os.environ.items() if KEPT_VARIABLES.fullmatch(name)}
        done = subprocess.run(["bash", "-c", command], cwd=self.clone, env=environment | {"SETUP": "true"}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode != 0, fails, f"{command}\n{done.stdout}")
        return done.stdout

    def test_edit_fails_the_tests_as_described_and_can_be_undone(self):
        page = PAGE.read_text()
        [(name, lines)] = re.findall(r"\]\(([^)]+\.cc)\):\n\n```diff\n(.*?)```", page, re.DOTALL)
        old, new = ("".join(line[1:] for line in lines.splitlines(True) if line[0] != other) for other in "+-")
        source = self.clone / "docs/guides" / name
        original = source.read_text()
        self.assertEqual(original.count(old), 1)
        source.write_text(original.replace(old, new))

        *_, test, undo = (command.text for block in blocks_of(PAGE) for command in block.commands_for("host"))
        output = self.type_in(test, fails=True)
        for line in re.findall(r"```text\n(.*?)```", page, re.DOTALL)[-1].splitlines():
            self.assertRegex(output, ".*".join(map(re.escape, line.split("..."))))
        self.type_in(undo)
        self.assertEqual(source.read_text(), original)


if __name__ == "__main__":
    unittest.main()
