"""The flags of build options that the program was built without. Its help cannot show them, so the sources are read."""
import re
from pathlib import Path

from .model import Command, Flag, FlagGroup

STRING = r'"(?:[^"\\]|\\.)*"'
DEFINITION = re.compile(rf"^DEFINE_(\w+)\(\s*(\w+),\s*({STRING}|[\w.]+),((?:\s*{STRING})+)\);", re.MULTILINE)


def flags_of_other_builds(source_dir: Path, program: Command) -> list[FlagGroup]:
    """Returns a group, titled OPTION=value, for each module that defines flags which `program` does not have."""
    known = {flag.name for command in program.walk() for flag in command.flags}
    profiles = (source_dir / "scripts/profiles.txt").read_text(encoding="utf-8")
    groups = []
    for option, value in re.findall(r"^value +(\w+)=(\w+)", profiles, re.MULTILINE):
        module = (source_dir / "apps/modules" / f"{option.lower()}_{value}.cc").read_text(encoding="utf-8")
        flags = [_flag(*definition) for definition in DEFINITION.findall(module)]
        if missing := tuple(flag for flag in flags if flag.name not in known):
            groups.append(FlagGroup(f"{option}={value}", missing))
    return groups


def _flag(kind: str, name: str, default: str, description: str) -> Flag:
    return Flag(
        name=name.replace("_", "-"),
        value={"bool": "", "string": "text"}.get(kind, "number"),
        letters=(),
        description="".join(piece[1:-1] for piece in re.findall(STRING, description)).replace('\\"', '"'),
        variables=(f"SANDSTORE_{name.upper()}",),
        default=default.strip('"') or "none",
    )
