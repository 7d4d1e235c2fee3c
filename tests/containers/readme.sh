# The commands for Compose in README.md, one after the other, as a reader runs them.

follow_page() { # follow_page PAGE COMMAND_THAT_IT_MUST_HAVE
    local page=$1 command prints adapted settings="shopt -s expand_aliases"
    unset DEPLOY
    python3 tests/cluster/readme_blocks.py --docker "$page" >"$scratch/commands"
    grep -q "^$2" "$scratch/commands" || fail "$page has no '$2' for Compose"
    while IFS=$'\t' read -r command prints; do
        adapted=${command//docker compose/$tool}
        case $command in
        "docker compose up") adapted="$adapted -d --no-build && scripts/compose await-smoke" ;;
        "docker compose up "*) adapted=${adapted/--build/--no-build} ;;
        "alias "* | "export "*) settings+="; $adapted" ;;
        "sandstore bench "*) adapted+=" --duration=1s" ;;
        esac
        quietly "$page: $command" timeout 300 bash -c "$settings"$'\n'"$adapted"
        [ -z "$prints" ] || grep -qF -- "$prints" "$log" ||
            { cat "$log" >&2; fail "$page: $command does not print $prints"; }
    done <"$scratch/commands"
    down
    ok "$page: its $(wc -l <"$scratch/commands") commands for Compose work"
}

check_readme() {
    use_cluster readme "$new_tool" 3
    follow_page README.md "sandstore search"
}
