# The image: built as `up` builds it, or given; and what is in it.

# Leaves a context in the builder's cache whose bill of materials is wrong, but has the size and the modification time
# of the right one. Two builds of one commit differ in this way. check_image fails if that file reaches the image.
cache_another_build() {
    local context=build/release/image/context sbom
    sbom=$context/image/root/usr/share/sandstore/sbom.spdx.json
    CREATED=$(date --utc +%Y-%m-%dT%H:%M:%SZ) # Differs from the times that are already cached.
    export CREATED
    quietly "link the program" scripts/static-program build/release
    sed -i '/"SHA256"/y/0123456789/1234567890/; s/SHA367/SHA256/' "$sbom"
    touch --date="$CREATED" "$sbom"
    printf 'FROM scratch\nCOPY image /image\n' >"$context/Dockerfile"
    images+=("$SANDSTORE_IMAGE-other")
    quietly "build another image" docker build --tag "$SANDSTORE_IMAGE-other" "$context"
}

get_image() {
    if [ -n "${SANDSTORE_TEST_IMAGE:-}" ]; then
        export SANDSTORE_IMAGE=$SANDSTORE_TEST_IMAGE
    elif [ -n "${SANDSTORE_TEST_LINK_IMAGE:-}" ]; then
        export SANDSTORE_IMAGE=sandstore:test-$$
        images+=("$SANDSTORE_IMAGE")
        ! wants image || cache_another_build
        quietly "link the image" scripts/image link
    else
        export SANDSTORE_IMAGE=sandstore:test-$$
        images+=("$SANDSTORE_IMAGE")
        # As for a new user: `up` builds the image, and pulls nothing of ours.
        export IMAGE_BUILD=${IMAGE_BUILD:-default}
        quietly "build" "${compose[@]}" up --no-start
        down
    fi
    docker run --rm "$SANDSTORE_IMAGE" --version >"$log" 2>&1 || { cat "$log" >&2; fail "--version"; }
    ok "image: $(head -n 1 "$log")"
}

of_image() { docker image inspect -f "$1" "$SANDSTORE_IMAGE"; }

label() { of_image "{{index .Config.Labels \"$1\"}}"; }

check_image() {
    local container size layers name
    is 10001:10001 of_image '{{.Config.User}}' || fail "the image runs as $(of_image '{{.Config.User}}')"
    is SIGTERM of_image '{{.Config.StopSignal}}' || fail "STOPSIGNAL"
    is '[CMD /usr/local/bin/sandstore health]' of_image '{{.Config.Healthcheck.Test}}' || fail "HEALTHCHECK"
    is '[/usr/local/bin/sandstore]' of_image '{{.Config.Entrypoint}}' || fail "ENTRYPOINT"
    for name in title description licenses version revision created; do
        [ -n "$(label "org.opencontainers.image.$name")" ] || fail "the image has no label for its $name"
    done
    # Any other image has the commit of its program, which built_image_test.py compares with the label.
    is "$SANDSTORE_COMMIT" label org.opencontainers.image.revision || ! builds_image ||
        fail "the label of the revision is $(label org.opencontainers.image.revision)"
    [ -n "$(label sandstore.profile)" ] || fail "the image does not say which profile it was built from"
    ok "image: user, signal, health check, labels"

    # The whole root file system, and nothing in it that could run a command line.
    container=$(docker create "$SANDSTORE_IMAGE")
    docker export "$container" | tar t >"$scratch/files"
    docker rm "$container" >/dev/null
    if grep -E '(^|/)(sh|bash|dash|busybox|apt|dpkg|perl|python3?)$|\.so(\.|$)' "$scratch/files"; then
        fail "the image holds a shell, a package manager or shared libraries"
    fi
    for name in usr/local/bin/sandstore usr/local/bin/smoke var/lib/sandstore/ var/log/sandstore/; do
        grep -qxF "$name" "$scratch/files" || fail "the image lacks $name"
    done
    if docker run --rm --entrypoint sh "$SANDSTORE_IMAGE" -c true 2>/dev/null; then fail "the image runs a shell"; fi
    size=$(of_image '{{.Size}}')
    layers=$(of_image '{{len .RootFS.Layers}}')
    ((layers <= 4)) || fail "the image has $layers layers"
    ok "image: $((size / 1000)) kB in $layers layers, no shell, no libraries"
    quietly "the content of the image" python3 tests/images/built_image_test.py "$SANDSTORE_IMAGE"
    ok "image: a static program, owners, licences, a bill of materials that is true"
}
