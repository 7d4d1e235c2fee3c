# shellcheck shell=bash disable=SC2154  # The variables are shared with lib.sh and run.
# The search cluster of scripts/deploy/search.yaml, through its make targets.

search_api() { # search_api METHOD PATH [BODY]
    curl -sS --fail-with-body --noproxy '*' --max-time 30 -X "$1" "http://localhost:$SEARCH_PORT$2" \
        ${3:+-H 'Content-Type: application/json' -d "$3"}
}

search_prints() { # search_prints PATTERN METHOD PATH [BODY]
    search_api "${@:2}" | tee /dev/stderr | grep -c "$1"
}

pool_nodes() {
    status master-1 '" ".join(n["id"] + "-down" * (not n["up"]) for n in status["nodes"] if "pool" in n["id"])'
}

await_pool() { # await_pool WHAT NODES: those nodes are up, and the index `spread` is green and has all documents
    await 90 "$1: the nodes are $2" is "$2" pool_nodes
    await 90 "$1: green" search_prints '"status":"green"' GET /_cluster/health
    await 30 "$1: all documents" search_prints '"count":20,' GET /spread/_count
    ok "search: $1"
}

check_search_scaling() {
    local number all="data-pool-1 data-pool-2 data-pool-3"
    quietly "scale up" "${compose[@]}" up -d --scale data=3
    await 60 "three nodes join" is "$all" pool_nodes
    # Without replicas, a node that came back empty would lose documents.
    quietly "create an index" search_api PUT /spread '{"settings": {"number_of_shards": 5, "number_of_replicas": 0}}'
    for number in {1..20}; do quietly "index" search_api PUT "/spread/_doc/$number?refresh" '{"title": "light"}'; done
    quietly "the new nodes have shards" search_prints data-pool-3 GET /_cat/shards/spread
    await_pool "--scale data=3 adds three data nodes" "$all"
    quietly "recreate" "${compose[@]}" up -d --force-recreate --renew-anon-volumes --scale data=3 data
    await_pool "recreated containers keep their data" "$all"
    quietly "make search-down" make search-down
    quietly "make search-up" env PATIENCE=120 make search-up
    await_pool "down and up bring all nodes back" "$all"
    quietly "remove" sandstore_in master-1 cluster remove data-pool-3 --shrink
    quietly "stop" "${compose[@]}" stop data
    quietly "scale down" "${compose[@]}" up -d --scale data=2
    await_pool "scaling down keeps the data" "data-pool-1 data-pool-2"
    quietly "scale up" "${compose[@]}" up -d --scale data=3
    await_pool "a removed node joins again" "$all"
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
    ok "search: writes and searches continue without one data node"
    check_search_scaling
    quietly "make search-down" make search-down ARGS=--volumes
    [ -z "$(container master-1)" ] || fail "make search-down leaves containers"
}
