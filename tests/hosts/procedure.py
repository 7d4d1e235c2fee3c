"""The numbered steps under one heading of a page of the manual, as commands that a test runs on hosts."""
import re
import textwrap

from hosts_kit import page_text
from machines import Machine

COMMANDS = re.compile(r"^( *)```sh\n(.*?)^\1```$", re.M | re.S)


class Procedure:
    """Runs the `sh` blocks of each step, in a new shell. A comment `# prints TEXT` is checked against the output.

    Used as a context, it fails unless every step with commands has run, so a page cannot gain an untested command.
    Text before the first number counts as step 0.
    """

    def __init__(self, page: str, heading: str) -> None:
        self.name = f"{page}, {heading!r}"
        found = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#|\Z)", page_text(f"emergencies/{page}"), re.M | re.S)
        assert found, f"there is no {self.name}"
        parts = re.split(r"^(\d+)\. ", found[1], flags=re.M)
        assert parts[1::2] == [str(number) for number in range(1, len(parts) // 2 + 1)], f"numbers of {self.name}"
        self.scripts = ["".join(textwrap.dedent(block) for _, block in COMMANDS.findall(step)) for step in parts[::2]]
        self.not_run = {number for number, script in enumerate(self.scripts) if script}

    def __enter__(self) -> "Procedure":
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        assert failure or not self.not_run, f"the steps {sorted(self.not_run)} of {self.name} have not run"

    def step(self, number: int, host: Machine, values: dict[str, str] | None = None, fails: bool = False) -> str:
        """Returns the step's output. `values` replace the words that a reader fills in.

        Every command must succeed. With `fails`, they all run and at least one must fail, as a report of damage does.
        """
        script = self.scripts[number]
        assert script, f"step {number} of {self.name} has no commands"
        for word, value in (values or {}).items():
            assert word in script, f"step {number} of {self.name} lacks {word}"
            script = re.sub(rf"(?<!\w){re.escape(word)}(?!\w)", lambda _, text=value: text, script)
        self.not_run.discard(number)
        output = host.run(f"set +e; failed=0; trap failed=1 ERR\n{script}[ $failed = 1 ]" if fails else script)
        for expected in re.findall(r"# prints (.*)", script):
            assert expected in output, f"step {number} of {self.name} does not print {expected!r}:\n{output}"
        return output
