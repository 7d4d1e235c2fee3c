"""The table of operations in docs/reference/s3-api.md lists exactly the operations of services/s3/operations.cc.

Each of them also has a row in services/s3/protocol/api_table.cc.
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]

source = (ROOT / "services" / "s3" / "operations.cc").read_text()
implemented = set(re.findall(r'\{"(\w+)",\s+"[A-Z]+",\s+k(?:Service|Bucket|Object),', source))

page = (ROOT / "docs" / "reference" / "s3-api.md").read_text()
section = page.partition("\n## Supported operations\n")[2].partition("\n## ")[0]
cells = [line.split("|")[2] for line in section.splitlines() if line.startswith("|")]
documented = set(re.findall(r"`(\w+)`", " ".join(cells)))

if not implemented:
    sys.exit("found no operations in services/s3/operations.cc")
problems = [f"docs/reference/s3-api.md does not list {name}" for name in sorted(implemented - documented)]
problems += [f"docs/reference/s3-api.md lists {name}, which is not implemented"
             for name in sorted(documented - implemented)]
rows = set(re.findall(r'\{"(\w+)"[,}]', (ROOT / "services" / "s3" / "protocol" / "api_table.cc").read_text()))
problems += [f"api_table.cc has no row for {name}" for name in sorted(implemented - rows)]
if problems:
    sys.exit("\n".join(problems))
