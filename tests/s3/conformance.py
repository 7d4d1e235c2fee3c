"""The table at the end of docs/s3.md is the names of the tests here. --write makes it anew; without, it is compared."""
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parent.parent / "docs" / "s3.md"
HEAD = "| | what holds | in `tests/s3/` |\n|---|---|---|\n"

rows = ""
for name in ("operations", "protocol", "cluster", "consistency", "clients", "commands", "api"):
    for suite in (HERE / f"{name}_test.py").read_text().split("\nclass ")[1:]:
        for test in re.findall(r"def test_(\w+)", suite):
            rows += f"| {suite.split('(')[0]} | {test.replace('_', ' ')} | {name} |\n"
wanted = PAGE.read_text().split(HEAD)[0] + HEAD + rows
if sys.argv[1:] == ["--write"]:
    PAGE.write_text(wanted)
elif PAGE.read_text() != wanted:
    sys.exit("docs/s3.md is out of date: python3 tests/s3/conformance.py --write")
