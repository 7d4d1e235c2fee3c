# shellcheck shell=bash disable=SC2034,SC2154  # The variables are shared with lib.sh and run.
# The three simulated clouds (docs/guides/multi-cloud.md), through the make targets that a user runs.

cloud_image_build=

# The gateway's and the workers' images are built while the other parts run.
build_cloud_images_in_background() {
    scripts/clouds build >"$scratch/cloud-images" 2>&1 </dev/null &
    cloud_image_build=$!
}

stop_cloud_image_build() {
    [ -z "$cloud_image_build" ] || kill "$cloud_image_build" 2>/dev/null || true
}

# Gives the environment its own names, addresses and ports.
use_clouds() {
    export SIM_PREFIX=test-$$- SIM_S3_PORT=0 SIM_S3_CONSOLE_PORT=0 SIM_ETCD_API_PORT=0 SIM_CONSOLE_PORT=0
    SIM_SUBNET=$(PYTHONPATH=scripts python3 -Bc \
        'from clouds_tool.environment import private_settings; print(private_settings("test")["SIM_SUBNET"])')
    export SIM_SUBNET COMPOSE=$new_tool DEPLOY=
    projects+=("${SIM_PREFIX}sandstore-clouds")
    compose=(scripts/clouds compose)
}

clouds_down() {
    local label=label=com.docker.compose.project=${SIM_PREFIX}sandstore-clouds left
    quietly "sim-down" make sim-down ARGS=--volumes
    left=$(docker ps -aq --filter "$label"
        docker volume ls -q --filter "$label"
        docker network ls -q --filter "$label")
    [ -z "$left" ] || fail "sim-down left behind: $left"
    ok "clouds: sim-down leaves no container, volume or network"
}

check_clouds() {
    local status=0 each
    use_clouds
    wait "$cloud_image_build" || status=$?
    cloud_image_build=
    ((status == 0)) || { cat "$scratch/cloud-images" >&2; fail "the images of the clouds were not built"; }
    for each in "$new_tool" $old_tool; do
        COMPOSE=$each MINIO_IMAGE=minio/minio quietly "$each accepts the clouds" scripts/clouds compose config
    done
    quietly "sim-up" make sim-up
    ok "clouds: $(grep 'healthy after' "$log")"
    SANDSTORE_TEST_FRESH_CLOUDS=1 quietly "sim-test" make sim-test
    ok "clouds: sim-test: $(grep '^Ran ' "$log")"
    clouds_down
}

check_cloud_faults() {
    use_clouds
    quietly "sim-up" make sim-up
    python3 -B tests/clouds/faults_test.py || fail "tests/clouds/faults_test.py"
    ok "clouds: commits and jobs survive the loss of a worker, the scheduler and a cloud"
    clouds_down
    scripts/chaos --clouds --duration 300s || fail "scripts/chaos --clouds"
    ok "clouds: scripts/chaos"
}
