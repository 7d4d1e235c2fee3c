# shellcheck shell=bash disable=SC2154  # The variables are shared with lib.sh and run.
# The search cluster of scripts/deploy/search.yaml, through its make targets.

search_api() { # search_api METHOD PATH [BODY]
    curl -sS --fail-with-body --noproxy '*' --max-time 30 -X "$1" "http://localhost:$SEARCH_PORT$2" \
        ${3:+-H 'Content-Type: application/json' -d "$3"}
}

search_prints() { # search_prints PATTERN METHOD PATH [BODY]
    search_api "${@:2}" | tee /dev/stderr | grep -c "$1"
}

check_search() {
    local ports name node number=0
    use_cluster search "$new_tool" 0 search
    read -ra ports <<<"$(free_ports 12)"
    for name in SEARCH_PORT MASTER_{1,2,3}_{,API_,HTTP_}PORT DATA_{1,2}_PORT; do
        export "$name=${ports[number++]}"
    done
    if builds_image; then
        local -x SANDSTORE_IMAGE=sandstore:test-search-$$
        images+=("$SANDSTORE_IMAGE")
    fi
    quietly "make search-up" env PATIENCE=120 make search-up
    if builds_image; then
        is lean label sandstore.profile || fail "make search-up built the profile $(label sandstore.profile)"
        check_image
    fi
    await 60 "make health" make health
    for node in master-1 coordination-1 data-1; do
        is 10001:10001 inspect "$node" '{{.Config.User}}' || fail "$node does not run as 10001"
    done
    quietly "metrics" curl -fsS --noproxy '*' "http://localhost:$MASTER_1_HTTP_PORT/metrics"
    quietly "GET /" search_prints '"cluster_name" *: *"sandstore-search"' GET /
    ok "search: six nodes are healthy"

    quietly "create an index" search_api PUT /test-index
    quietly "index a document" search_api PUT '/test-index/_doc/1?refresh' '{"title": "first light"}'
    quietly "search" search_prints '"_id":"1"' GET '/test-index/_search?q=light'
    quietly "green" search_prints '"status":"green"' GET '/_cluster/health?wait_for_status=green&timeout=20s'
    quietly "kill data-1" docker stop --time 0 "$(container data-1)"
    quietly "index without data-1" search_api PUT '/test-index/_doc/2?refresh' '{"title": "second light"}'
    quietly "search without data-1" search_prints '"total":{"value":2,' GET '/test-index/_search?q=light'
    if make health >"$log" 2>&1; then fail "make health passes without data-1"; fi
    quietly "make search-down" make search-down ARGS=--volumes
    [ -z "$(container master-1)" ] || fail "make search-down leaves containers"
    ok "search: writes and searches continue without one data node"
}
