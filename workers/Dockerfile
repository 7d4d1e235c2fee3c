# A MapReduce worker: docker build -t sandstore-worker workers/
# It uses only what the classic builder understands. The dependencies come first, so a source change rebuilds little.
FROM python:3.15-slim-bookworm AS runtime
RUN useradd --uid 10001 --create-home worker

FROM runtime AS build
RUN python3 -m venv /opt/venv
COPY requirements.txt /source/
RUN /opt/venv/bin/pip install -q --no-cache-dir --disable-pip-version-check -r /source/requirements.txt

FROM build AS package
COPY pyproject.toml README.md /source/
COPY sandstore_workers /source/sandstore_workers
RUN /opt/venv/bin/pip install -q --no-cache-dir --disable-pip-version-check --no-deps --prefix /package /source

FROM runtime
COPY --from=build /opt/venv /opt/venv
COPY --from=package /package /opt/venv
ENV PATH=/opt/venv/bin:$PATH PYTHONUNBUFFERED=1 AWS_EC2_METADATA_DISABLED=true
USER worker
WORKDIR /home/worker
EXPOSE 8000
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD ["sandstore-worker", "--check"]
CMD ["sandstore-worker"]
