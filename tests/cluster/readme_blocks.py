"""The commands in the ```sh blocks of a Markdown file. A comment on the line before a block says what to do with it:

    <!-- not run: why -->      by nobody: it needs what a test machine does not have
    <!-- only: host -->        by readme_test.py alone
    <!-- only: Compose -->     by tests/containers alone

In other blocks, tests/containers runs the commands of Docker, readme_test.py those of make, and both run the rest.
A command whose comment ends with "prints TEXT" must print that text. `readme_blocks.py --docker FILE` prints the
commands for tests/containers, each followed by a tab and that text."""
import re
import sys


class Command:
    def __init__(self, line, text, comment):
        self.line, self.text = line, text  # Where it stands; without its comment.
        self.prints = comment.partition("prints ")[2].strip()

    def is_docker(self):
        return re.match(r"(\w+=\S+ )*(docker|docker-compose|DEPLOY=.*|scripts/compose|scripts/rolling-restart|"
                        r"make (image|up|logs|smoke|down|clean|shell|monitoring-up))\b", self.text) is not None


class Block:
    def __init__(self, line, mark):
        self.line, self.mark, self.commands = line, mark, []

    def commands_for(self, place):
        """`place` is "host" or "Compose"."""
        if self.mark:
            return self.commands if self.mark == f"only: {place}" else []
        if place == "host":
            return [command for command in self.commands if not command.is_docker()]
        return [command for command in self.commands if command.is_docker() or not command.text.startswith("make")]


def without_comment(line):
    """`#` begins a comment at the start or after a blank, outside of quotes."""
    quote = None
    for position, letter in enumerate(line):
        if quote:
            quote = None if letter == quote else quote
        elif letter in "'\"":
            quote = letter
        elif letter == "#" and (position == 0 or line[position - 1].isspace()):
            return line[:position].rstrip()
    return line.rstrip()


def blocks_of(path):
    with open(path) as file:
        lines = file.read().splitlines()
    blocks, inside, mark, continued = [], None, None, None
    for number, line in enumerate(lines, 1):
        if inside is None:
            if line == "```sh":
                inside = Block(number, mark)
            elif found := re.fullmatch(r"<!-- (not run: .+|only: host|only: Compose) -->", line):
                mark = found.group(1)
            elif line.strip():
                mark = None
            continue
        if line == "```":
            blocks.append(inside)
            inside = mark = None
            continue
        text = without_comment(line)
        if continued:
            text = f"{continued.text[:-1].rstrip()} {text.strip()}"
            continued.text = text
        elif text.strip():
            inside.commands.append(Command(number, text, line[len(text):]))
        continued = inside.commands[-1] if text.endswith("\\") else None
    return blocks


if __name__ == "__main__":
    flag, markdown = sys.argv[1:]
    assert flag == "--docker"
    for block in blocks_of(markdown):
        for command in block.commands_for("Compose"):
            print(command.text.strip(), command.prints, sep="\t")
