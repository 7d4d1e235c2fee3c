# shellcheck shell=bash
# What tests/containers/run and tests/containers/package need from the machine.

# Where no Docker engine responds, DOCKER_ENGINE_SCRIPT may name a script that starts one.
need_engine() {
    docker version >/dev/null 2>&1 || [ -z "${DOCKER_ENGINE_SCRIPT:-}" ] || "$DOCKER_ENGINE_SCRIPT"
    docker version >/dev/null 2>&1 && return
    echo "FAILED: cannot connect to the Docker engine. Install and start it, and check this user's permission." >&2
    exit 1
}

# skip REASON: reports a check that cannot run here. With SANDSTORE_TEST_NEEDS_TOOLS=1 that is a failure.
skip() {
    if [ "${SANDSTORE_TEST_NEEDS_TOOLS:-}" = 1 ]; then
        echo "FAILED: $*, and SANDSTORE_TEST_NEEDS_TOOLS=1 allows no skipped check" >&2
        exit 1
    fi
    echo "skipped: $*"
}
