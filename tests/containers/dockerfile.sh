# shellcheck shell=bash disable=SC2154 # tests/containers/lib.sh sets the variables.
# The Dockerfile on the bare base image, without the long compilation: the empty program of its stage packaging-check
# takes Sandstore's place. All other steps are the real ones.

dockerfile_build=

without_compilation() {
    sed -e '/^FROM configured AS build$/,/^FROM /{ /^FROM scratch AS node$/!d; }' \
        -e 's/^FROM scratch AS node$/FROM packaging-check AS build\n&/' Dockerfile
}

build_without_compilation() {
    local target
    without_compilation >"$scratch/Dockerfile"
    for target in node debug minio; do
        docker build --file "$scratch/Dockerfile" --build-arg BUILD=default --target "$target" \
            --tag "sandstore:test-$$-$target" . || return
    done
}

# Installing packages mostly waits, so it runs beside the other parts.
start_dockerfile_build() {
    images+=("sandstore:test-$$-"{node,debug,minio})
    build_without_compilation >"$scratch/dockerfile.log" 2>&1 &
    dockerfile_build=$!
}

stop_dockerfile_build() {
    [ -z "$dockerfile_build" ] || pkill --parent "$dockerfile_build" 2>/dev/null || true
}

check_dockerfile() {
    local status=0
    wait "$dockerfile_build" || status=$?
    dockerfile_build=
    ((status == 0)) || { tail -n 60 "$scratch/dockerfile.log" >&2; fail "the Dockerfile does not build"; }

    # A base image with more packages than the published one would hide a missing input.
    quietly "list the base image's packages" docker run --rm debian:bookworm-slim dpkg --get-selections
    if grep -E '^(ca-certificates|openssl|curl|git|make|python3|perl|gawk|file|xz-utils)[[:blank:]]' "$log" >&2; then
        fail "the local debian:bookworm-slim has packages that the published one lacks; remove it, and get it again"
    fi

    quietly "the node image's program" docker run --rm "sandstore:test-$$-node"
    quietly "the minio image's program" docker run --rm --entrypoint minio "sandstore:test-$$-minio"
    quietly "the debug image's files" docker run --rm --entrypoint sh "sandstore:test-$$-debug" -ec '
        grep -q "BEGIN CERTIFICATE" /etc/ssl/certs/ca-certificates.crt
        grep -q ca-certificates /usr/share/sandstore/sbom.spdx.json
        cd /usr/share/doc
        ls sandstore/copyright.gz curl/copyright.gz libssl-dev/copyright.gz busybox-static/copyright.gz'
    ok "Dockerfile: installs, configures and packages on the bare base image, for the targets node, debug and minio"
}
