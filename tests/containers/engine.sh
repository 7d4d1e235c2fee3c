# shellcheck shell=bash
# What tests/containers/run and tests/containers/package need from the machine.

# Where no Docker engine responds, DOCKER_ENGINE_SCRIPT may name a script that starts one.
need_engine() {
    docker version >/dev/null 2>&1 || [ -z "${DOCKER_ENGINE_SCRIPT:-}" ] || "$DOCKER_ENGINE_SCRIPT"
    docker version >/dev/null 2>&1 && return
    echo "FAILED: cannot connect to the Docker engine. Install and start it, and check this user's permission." >&2
    exit 1
}

# Where the workers' base image cannot be pulled, this makes a stand-in from Debian's image and conda-forge's Python.
# Like the published one, it has Python and pip in /usr/local.
need_workers_base() {
    local image version context
    image=$(sed -n 's/^FROM \(python:[^ ]*\).*/\1/p' workers/Dockerfile)
    if docker image inspect "$image" >/dev/null 2>&1 || docker pull --quiet "$image" >/dev/null 2>&1; then return; fi
    echo "cannot pull $image, so the workers get a stand-in with conda-forge's Python"
    version=${image#*:}
    context=$(mktemp -d)
    micromamba create --yes --quiet --override-channels --channel conda-forge --prefix "$context/local" \
        --relocate-prefix /usr/local "python=${version%%-*}" pip >/dev/null
    # Its libraries bring programs that would hide Debian's.
    find "$context/local/bin" -mindepth 1 ! -name 'python*' ! -name 'pip*' -delete
    rm -rf "$context"/local/{sbin,man,share/man}
    printf '%s\n' "FROM debian:bookworm-slim" "COPY local /usr/local" \
        "RUN apt-get update -qq && apt-get install -qqy --no-install-recommends ca-certificates" >"$context/Dockerfile"
    docker build --quiet --force-rm --tag "$image" "$context" >/dev/null
    rm -rf "$context"
}

# skip REASON: reports a check that cannot run here. With SANDSTORE_TEST_NEEDS_TOOLS=1 that is a failure.
skip() {
    if [ "${SANDSTORE_TEST_NEEDS_TOOLS:-}" = 1 ]; then
        echo "FAILED: $*, and SANDSTORE_TEST_NEEDS_TOOLS=1 allows no skipped check" >&2
        exit 1
    fi
    echo "skipped: $*"
}
