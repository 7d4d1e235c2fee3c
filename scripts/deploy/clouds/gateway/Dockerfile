# The router between the three simulated clouds (docs/guides/multi-cloud.md).
FROM debian:bookworm-slim
RUN apt-get update -q && apt-get install -qy --no-install-recommends python3 iproute2 iptables iputils-ping \
    && rm -rf /var/lib/apt/lists
COPY *.py /usr/local/lib/gateway/
ENTRYPOINT ["python3", "-BSu", "/usr/local/lib/gateway/server.py"]
