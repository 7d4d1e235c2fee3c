"""Writes completion for bash, zsh and fish: commands, flags, and the values of flags that accept a fixed set.

Each script first finds the command, which is the longest run of leading words that names one. Everything that is not a
command, a flag or a fixed value completes as a local file name.
"""
import re
import shlex

from .model import Command, Flag

BASH = """\
# bash completion for sandstore, generated from its --help output.

# Sets `commands`, `flags` and `values` for the command $1, or fails if there is no such command. `values` has an entry
# for each flag that takes a value.
_sandstore_describe() {
    case $1 in
@CASES@
    *) return 1 ;;
    esac
}

_sandstore() {
    local command=sandstore commands='' flags='' index=1 candidates=''
    local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
    local -A values=()
    _sandstore_describe "$command"
    while ((index < COMP_CWORD)) && _sandstore_describe "$command ${COMP_WORDS[index]}"; do
        command+=" ${COMP_WORDS[index++]}"
    done
    # bash splits --flag=value into three words.
    if [[ $current == = ]]; then
        current=
    elif [[ $previous == = ]]; then
        previous=${COMP_WORDS[COMP_CWORD - 2]}
    fi
    if [[ $previous == -* && ${values[$previous]+set} ]]; then
        candidates=${values[$previous]}
    elif [[ $current == -* ]]; then
        candidates="$flags --help --help-all"
    elif ((index == COMP_CWORD)); then
        candidates=$commands
    fi
    mapfile -t COMPREPLY < <(compgen -W "$candidates" -- "$current")
}

complete -o default -F _sandstore sandstore
"""

ZSH = """\
#compdef sandstore
# zsh completion for sandstore, generated from its --help output.

local name=sandstore
local -a subcommands specs
while true; do
    subcommands=()
    case $name in
@CASES@
    *) return 1 ;;
    esac
    (($#subcommands && CURRENT > 2)) || break
    name+=" $words[2]"
    shift words
    ((CURRENT--))
done
if (($#subcommands)); then
    _describe command subcommands
else
    _arguments -s $specs '--help[show the help]' '*:file:_files'
fi
"""

FISH = """\
# fish completion for sandstore, generated from its --help output.

# Whether the words before the cursor are exactly these.
function __sandstore_at
    set -l words (commandline -opc)
    set -e words[1]
    test "$words" = "$argv"
end

# Whether the words before the cursor begin with these.
function __sandstore_in
    set -l words (commandline -opc)
    set -e words[1]
    string match -q -- "$argv *" "$words "
end

complete -c sandstore -l help -d 'show the help'
"""


def bash(program: Command) -> str:
    cases = []
    for command in program.walk():
        commands = " ".join(subcommand.words[-1] for subcommand in command.subcommands)
        flags = " ".join(f"--{name}" for flag in command.flags for name in _long_names(flag))
        values = " ".join(f"[{spelling}]='{' '.join(flag.choices)}'"
                          for flag in command.flags if flag.value for spelling in flag.spellings)
        cases.append(f"    '{command.name}') commands='{commands}' flags='{flags}' values=({values}) ;;")
    return BASH.replace("@CASES@", "\n".join(cases))


def zsh(program: Command) -> str:
    cases = []
    for command in program.walk():
        if command.subcommands:
            array, items = "subcommands", [f"{sub.words[-1]}:{sub.brief}" for sub in command.subcommands]
        else:
            array, items = "specs", [spec for flag in command.flags for spec in _zsh_specs(flag)]
        cases.append(f"    '{command.name}') {array}=({shlex.join(items)}) ;;")
    return ZSH.replace("@CASES@", "\n".join(cases))


def fish(program: Command) -> str:
    lines = []
    for command in program.walk():
        words = " ".join(command.words[1:])
        for subcommand in command.subcommands:
            lines.append(f"complete -c sandstore -n '__sandstore_at {words}' -f -a {subcommand.words[-1]}"
                         f" -d {_fish_quoted(subcommand.brief)}")
        for flag in command.flags:
            names = [*(f"-l {name}" for name in _long_names(flag)), *(f"-s {letter}" for letter in flag.letters)]
            value = f" -x -a '{' '.join(flag.choices)}'" if flag.choices else " -r" if flag.value else ""
            lines.append(f"complete -c sandstore -n '__sandstore_in {words}' {' '.join(names)}{value}"
                         f" -d {_fish_quoted(flag.description)}")
    return FISH + "\n".join(lines) + "\n"


def _long_names(flag: Flag) -> list[str]:
    """The negation is offered only where it changes the default."""
    return [flag.name, f"no-{flag.name}"] if not flag.value and flag.default == "true" else [flag.name]


def _zsh_specs(flag: Flag) -> list[str]:
    description = "[" + re.sub(r"([\\\[\]:])", r"\\\1", flag.description) + "]"
    if not flag.value:
        return [*(f"--{name}{description}" for name in _long_names(flag)),
                *(f"-{letter}{description}" for letter in flag.letters)]
    action = f":value:({' '.join(flag.choices)})" if flag.choices else ":value:_files"
    return [f"--{flag.name}={description}{action}", *(f"-{letter}+{description}{action}" for letter in flag.letters)]


def _fish_quoted(text: str) -> str:
    return "'" + re.sub(r"([\\'])", r"\\\1", text) + "'"
