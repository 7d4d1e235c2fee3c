# The client pod of operations_test.py: Python, and the `sandstore` program of the image under test.
ARG SANDSTORE_IMAGE=sandstore:local
FROM ${SANDSTORE_IMAGE} AS sandstore

FROM debian:bookworm-slim
RUN apt-get update -q && apt-get install -qy --no-install-recommends python3 && rm -rf /var/lib/apt/lists
COPY --from=sandstore /usr/local/ /usr/local/
COPY *.py /opt/load/
USER 10001:10001
ENTRYPOINT ["sleep", "infinity"]
