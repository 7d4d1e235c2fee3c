# One image for everything that runs in containers: a static program on an empty root, which answers to the names
# `sandstore` (node, command line, tools) and `smoke`. docs/reference/images.md explains it. Only what the classic
# builder understands too: no mounts, no heredocs.

# --- What to build: a wrong choice ends the build here, before anything else happens ----------------------------------
FROM --platform=${BUILDPLATFORM:-linux} debian:bookworm-slim AS selection
COPY scripts/build-profile scripts/build-profile.awk scripts/profiles.txt /source/scripts/
ARG PROFILE
ARG COMMUNICATOR
ARG DISCOVERY
ARG REPLICATOR
ARG CHUNK_STORE
ARG TRACE
ARG TOOLS
ARG MOUNT
ARG TLS
ARG SEARCH
# full: everything is optimized, as for a release. default: as `make run` compiles, in half the time. dev: unoptimized.
ARG BUILD=full
RUN case "$BUILD" in default | dev | full) ;; *) echo "BUILD=$BUILD: expected default, dev or full" >&2; exit 2 ;; esac
# The lean profile exists for its size, so it is always a full build. Only TLS=off needs a second build of curl.
RUN set -- "PROFILE=$PROFILE" "COMMUNICATOR=$COMMUNICATOR" "DISCOVERY=$DISCOVERY" "REPLICATOR=$REPLICATOR" \
        "CHUNK_STORE=$CHUNK_STORE" "TRACE=$TRACE" "TOOLS=$TOOLS" "MOUNT=$MOUNT" "TLS=$TLS" "SEARCH=$SEARCH" \
    && /source/scripts/build-profile "$@" \
    && printf '%s\n' "$@" | sed 's/^/-DSANDSTORE_/' >/selection \
    && sed -n '/^-DSANDSTORE_PROFILE=lean$/p' /selection >/compilation \
    && if [ "$PROFILE" = lean ]; then BUILD=full; fi \
    && echo "-DSANDSTORE_BUILD=$BUILD" >>/compilation \
    && if [ "$BUILD" = full ]; then echo CXX=g++; else \
        echo CXX=clang++-16 && /source/scripts/build-profile --selection "$@" | sed -n 's/.*TLS=on.*/ONLY_TLS=on/p'; \
    fi >/environment \
    && if [ "$PROFILE" = lean ]; then echo SMALL=on >>/environment; fi

# --- Inputs: what changes least comes first, so that a changed source compiles and does nothing more ------------------
FROM --platform=${BUILDPLATFORM:-linux} debian:bookworm-slim AS configured
# The architecture of the image; buildx sets it, the classic builder leaves it empty: that of this machine.
ARG TARGETARCH
COPY scripts/jobs scripts/setup /source/scripts/
RUN echo "build: on this machine the image takes about $(/source/scripts/jobs --minutes 1600 clang) min" \
        "for docker compose up, or $(/source/scripts/jobs --minutes 2900) min for a release" \
    && /source/scripts/setup --static ${TARGETARCH}
# Clang compiles faster, and g++ gives the smaller program.
COPY --from=selection /environment /environment
RUN if grep -q clang /environment; then \
        apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends clang-16; \
    fi
COPY scripts/static-libraries /source/scripts/static-libraries
RUN env $(cat /environment) /source/scripts/static-libraries /libraries ${TARGETARCH} \
    && cd /tmp && apt-get update -qq && apt-get download -q "busybox-static${TARGETARCH:+:$TARGETARCH}" \
    && dpkg -x busybox-static_*.deb /busybox && rm busybox-static_*.deb
COPY CMakeLists.txt /source/
COPY messages /source/messages
COPY runtime /source/runtime
COPY net /source/net
COPY actors /source/actors
COPY search /source/search
COPY client /source/client
COPY services /source/services
COPY apps /source/apps
COPY scripts/build-profile scripts/build-profile.awk scripts/build-profile.cmake scripts/compile scripts/profiles.txt \
    scripts/static-libraries.cmake /source/scripts/
COPY scripts/cmake /source/scripts/cmake
COPY --from=selection /compilation /compilation
RUN env $(cat /environment) xargs -a /compilation \
        cmake --toolchain /libraries/toolchain.cmake -S /source -B /build -G Ninja \
        -DCMAKE_BUILD_TYPE=Release -DSANDSTORE_STATIC=ON -DSANDSTORE_TESTS=OFF -DSANDSTORE_COMMIT=unknown

FROM scratch AS packaging
COPY scripts/image-root scripts/licenses scripts/sbom scripts/sbom.awk /source/scripts/
COPY scripts/packaging/licenses /source/scripts/packaging/licenses
COPY LICENSE /source/
COPY --from=selection /selection /selection

# --- The last step of the build, on an empty program: a missing input fails here, before the long compilation ---------
FROM configured AS packaging-check
COPY --from=packaging / /
ARG CREATED=1970-01-01T00:00:00Z
RUN xargs -a /selection cmake /build \
    && /source/scripts/compile /build packaging_check \
    && /source/scripts/image-root /build /libraries /image "$CREATED" packaging_check

# --- Build ------------------------------------------------------------------------------------------------------------
FROM configured AS build
# BuildKit would skip or overlap the check if this stage used nothing of it.
COPY --from=packaging-check /image/empty /packaging-checked
# The number of compilers; empty: as many as the CPUs and the free memory allow.
ARG JOBS
# First everything that depends neither on the profile nor on the commit: with another one of these, the program is
# only linked again. Only the lean profile compiles differently, for link-time optimization.
RUN /source/scripts/compile /build sandstore_apps_sandstore sandstore_apps_search
COPY --from=packaging / /
ARG SANDSTORE_COMMIT=unknown
ARG CREATED=1970-01-01T00:00:00Z
RUN xargs -a /selection cmake -DSANDSTORE_COMMIT="$SANDSTORE_COMMIT" /build \
    && /source/scripts/compile /build sandstore \
    && /source/scripts/image-root /build /libraries /image "$CREATED"

# --- Poppler's programs with their libraries, character maps and licences ---------------------------------------------
FROM debian:bookworm-slim AS poppler
RUN apt-get update -qq \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends poppler-utils poppler-data \
    && mkdir /poppler \
    && set -- /usr/bin/pdftotext /usr/bin/pdfimages /usr/bin/pdfdetach /usr/bin/pdfinfo \
        /usr/bin/pdftoppm /usr/bin/pdftohtml \
    && cp -rL --parents $(ldd "$@" | grep -o '/[^ :]*' | sort -u) /usr/share/poppler \
        /usr/share/common-licenses /usr/share/doc/*/copyright /var/lib/dpkg/status /etc/debian_version /poppler

# --- What the containers run ------------------------------------------------------------------------------------------
FROM scratch AS node
COPY --from=build /image/root/ /
# A named volume takes over the owner of the directory it is mounted on.
COPY --from=build --chown=10001:10001 /image/empty/ /var/lib/sandstore/
COPY --from=build --chown=10001:10001 /image/empty/ /var/log/sandstore/
COPY --from=build --chown=10001:10001 /image/empty/ /data/
ARG PROFILE
ARG COMMUNICATOR
ARG DISCOVERY
ARG REPLICATOR
ARG CHUNK_STORE
ARG TRACE
ARG TOOLS
ARG MOUNT
ARG TLS
ARG SEARCH
ARG SANDSTORE_COMMIT=unknown
ARG SANDSTORE_VERSION=0.7.0
ARG CREATED=1970-01-01T00:00:00Z
LABEL org.opencontainers.image.title="Sandstore" \
      org.opencontainers.image.description="A distributed store for files, S3 objects, key-value tables and search" \
      org.opencontainers.image.licenses="MIT" \
      org.opencontainers.image.version="${SANDSTORE_VERSION}" \
      org.opencontainers.image.revision="${SANDSTORE_COMMIT}" \
      org.opencontainers.image.created="${CREATED}" \
      org.opencontainers.image.base.name="scratch" \
      sandstore.profile="${PROFILE:-default-etcd}" \
      sandstore.communicator="${COMMUNICATOR}" \
      sandstore.discovery="${DISCOVERY}" \
      sandstore.replicator="${REPLICATOR}" \
      sandstore.chunk-store="${CHUNK_STORE}" \
      sandstore.trace="${TRACE}" \
      sandstore.tools="${TOOLS}" \
      sandstore.mount="${MOUNT}" \
      sandstore.tls="${TLS}" \
      sandstore.search="${SEARCH}"
USER 10001:10001
EXPOSE 8080 9000 9200 9400
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=1s --timeout=3s --start-period=30s --retries=5 CMD ["/usr/local/bin/sandstore", "health"]
ENTRYPOINT ["/usr/local/bin/sandstore"]
CMD ["--help"]

# --- The same with a shell, for looking around: docker build --target debug -------------------------------------------
FROM node AS debug
COPY --from=build /image/shell/ /

# --- The same with pdftotext, so that search reads PDF files: docker build --target pdf -------------------------------
FROM node AS pdf
COPY --from=poppler /poppler/ /

# --- In place of MinIO's image: docker build --target minio -----------------------------------------------------------
# Compose files written for that image expect root, which can write to any bind mount, and Bash.
FROM debian:bookworm-slim AS minio
COPY --from=build /image/root/usr/ /usr/
ARG SANDSTORE_COMMIT=unknown
LABEL org.opencontainers.image.revision="${SANDSTORE_COMMIT}"
VOLUME /data
EXPOSE 9000
ENTRYPOINT ["/usr/local/bin/sandstore"]
CMD ["server", "--help"]

# --- Without a target: the image for the nodes ------------------------------------------------------------------------
FROM node
