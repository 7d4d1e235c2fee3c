# The commands for Compose in README.md, the tour included, one after the other, as a reader runs them.

check_readme() {
    local command prints adapted aliases="shopt -s expand_aliases"
    use_cluster readme "$new_tool" 3
    unset DEPLOY
    python3 tests/cluster/readme_blocks.py --docker README.md >"$scratch/readme"
    grep -q '^sandstore search' "$scratch/readme" || fail "README.md has no tour for Compose"
    while IFS=$'\t' read -r command prints; do
        adapted=${command//docker compose/$tool}
        case $command in
        "docker compose up") adapted="$adapted -d --no-build && scripts/compose await-smoke" ;;
        "alias "*) aliases+="; $adapted" ;;
        "sandstore bench "*) adapted+=" --duration=1s" ;;
        esac
        quietly "README.md: $command" bash -c "$aliases"$'\n'"$adapted"
        [ -z "$prints" ] || grep -qF -- "$prints" "$log" ||
            { cat "$log" >&2; fail "README.md: $command does not print $prints"; }
    done <"$scratch/readme"
    down
    ok "README.md: its $(wc -l <"$scratch/readme") commands for Compose work"
}
