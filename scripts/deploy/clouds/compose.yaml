# Three simulated clouds behind one gateway (docs/guides/multi-cloud.md). Start it with `make sim-up`, which validates
# the settings of .env and builds the images; `scripts/clouds compose ARGUMENTS` runs Compose on this file.
#
# Addresses in each cloud's /24: .1 default route and .2 (both the gateway), .3 minio, .10 control plane, .21 and up
# workers, .254 the Docker host.

x-container: &container
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  logging: {driver: json-file, options: {max-size: "${CONTAINER_LOG_SIZE:-16m}", max-file: "3"}}
  # Docker's DNS answers only within one network, so the other clouds' names go in /etc/hosts. Unknown names fail at
  # once instead of being forwarded to the host's resolver.
  dns: 127.0.0.1
  extra_hosts:
    - cp-aws-1:${SIM_SUBNET:-10.110}.1.10
    - cp-gcp-1:${SIM_SUBNET:-10.110}.2.10
    - cp-azure-1:${SIM_SUBNET:-10.110}.3.10
    - worker-aws-1:${SIM_SUBNET:-10.110}.1.21
    - worker-aws-2:${SIM_SUBNET:-10.110}.1.22
    - worker-gcp-1:${SIM_SUBNET:-10.110}.2.21
    - worker-azure-1:${SIM_SUBNET:-10.110}.3.21

x-storage-environment: &storage-environment
  MINIO_ENDPOINT: http://minio:9000
  AWS_ENDPOINT_URL: http://minio:9000
  AWS_ACCESS_KEY_ID: ${S3_ACCESS_KEY:-demo}
  AWS_SECRET_ACCESS_KEY: ${S3_SECRET_KEY:-everybody-knows-this}
  AWS_DEFAULT_REGION: us-east-1
  AWS_EC2_METADATA_DISABLED: "true"

x-sandstore: &sandstore
  <<: *container
  image: ${SANDSTORE_IMAGE:-sandstore:local}
  command: node
  cpus: ${NODE_CPUS:-1.0}
  mem_limit: ${NODE_MEMORY:-512M}
  depends_on:
    gateway: {condition: service_healthy}
  healthcheck:
    test: ["CMD", "/usr/local/bin/sandstore", "health"]
    interval: 3s
    timeout: 10s
    start_period: 90s
    retries: 2

x-control-plane-environment: &control-plane-environment
  <<: *storage-environment
  PEERS: cp-aws-1=cp-aws-1:8080,cp-gcp-1=cp-gcp-1:8080,cp-azure-1=cp-azure-1:8080
  LOG_LEVEL: ${LOG_LEVEL:-info}
  SANDSTORE_SERVERS: 127.0.0.1:8080
  SANDSTORE_ZONES: cp-aws-1=aws,cp-gcp-1=gcp,cp-azure-1=azure
  SANDSTORE_HEARTBEAT_INTERVAL: ${RAFT_HEARTBEAT_MS:-100}
  SANDSTORE_ELECTION_TIMEOUT: ${RAFT_ELECTION_TIMEOUT_MS:-1000}
  SANDSTORE_ETCD_API_LISTEN: ":2379"
  SANDSTORE_INSECURE: "true"  # Ports are published on 127.0.0.1 only.

x-worker: &worker
  <<: *container
  image: ${WORKER_IMAGE:-sandstore-worker:local}
  cpus: ${WORKER_CPUS:-1.0}
  mem_limit: ${WORKER_MEMORY:-1G}
  healthcheck:
    test: ["CMD", "sandstore-worker", "--check"]
    interval: 5s
    timeout: 20s
    start_period: 90s
    retries: 2

x-worker-environment: &worker-environment
  <<: *storage-environment
  WORKER_LEASE_TTL_S: ${WORKER_LEASE_TTL_S:-10}

services:
  gateway:
    <<: *container
    container_name: ${SIM_PREFIX:-}gateway
    hostname: gateway
    image: sandstore-gateway:local
    cap_add: [NET_ADMIN, NET_RAW]
    sysctls: {net.ipv4.ip_forward: 1}
    tmpfs: [/run]
    cpus: 1.0
    cpu_shares: 8192  # On a busy machine, time that the gateway waits for a CPU would add to the latency.
    mem_limit: 256M
    environment:
      <<: *storage-environment
      SIM_SUBNET: "${SIM_SUBNET:-10.110}"
      SIM_DELAY_METHOD: ${SIM_DELAY_METHOD:-auto}
      CROSS_CLOUD_LATENCY_MS: ${CROSS_CLOUD_LATENCY_MS:-50}
      AZURE_LATENCY_MS: "${AZURE_LATENCY_MS:-}"
      CROSS_CLOUD_JITTER_MS: ${CROSS_CLOUD_JITTER_MS:-0}
      CROSS_CLOUD_LOSS_PERCENT: ${CROSS_CLOUD_LOSS_PERCENT:-0}
      CROSS_CLOUD_BANDWIDTH_MBIT: ${CROSS_CLOUD_BANDWIDTH_MBIT:-0}
    networks:
      net-aws: {ipv4_address: "${SIM_SUBNET:-10.110}.1.2"}
      net-gcp: {ipv4_address: "${SIM_SUBNET:-10.110}.2.2"}
      net-azure: {ipv4_address: "${SIM_SUBNET:-10.110}.3.2"}
    healthcheck:
      test: ["CMD", "python3", "-BS", "/usr/local/lib/gateway/control.py"]
      interval: 3s
      timeout: 10s
      start_period: 90s
      retries: 2

  # The object store belongs to no cloud: it is on all three networks, and its traffic is not delayed.
  minio:
    <<: *sandstore
    container_name: ${SIM_PREFIX:-}minio
    hostname: minio
    sysctls: {net.ipv4.ip_forward: 0}
    environment:
      <<: *storage-environment
      NODE_ID: minio
      PEERS: minio=127.0.0.1:8080
      LOG_LEVEL: ${LOG_LEVEL:-info}
      SANDSTORE_COPIES: "1"
      SANDSTORE_INSECURE: "true"
      SANDSTORE_HTTP_LISTEN: ":9001"
      SANDSTORE_S3_LISTEN: ":9000"
      SANDSTORE_S3_ADVERTISE: "${SIM_S3_ADVERTISE-}"  # For the console. scripts/clouds derives it from SIM_S3_PORT.
      SANDSTORE_ROOT_ACCESS_KEY: ${S3_ACCESS_KEY:-demo}
      SANDSTORE_ROOT_SECRET_KEY: ${S3_SECRET_KEY:-everybody-knows-this}
    networks:
      net-aws: {ipv4_address: "${SIM_SUBNET:-10.110}.1.3"}
      net-gcp: {ipv4_address: "${SIM_SUBNET:-10.110}.2.3"}
      net-azure: {ipv4_address: "${SIM_SUBNET:-10.110}.3.3"}
    ports:
      - 127.0.0.1:${SIM_S3_PORT:-9100}:9000
      - 127.0.0.1:${SIM_S3_CONSOLE_PORT:-9101}:9001
    volumes: ["store:/var/lib/sandstore"]
    # The check creates the bucket if it is missing, so "healthy" implies that it exists, without an init container.
    healthcheck:
      test: ["CMD", "/usr/local/bin/sandstore", "s3", "mb", "s3://pipeline-data"]
      interval: 5s
      timeout: 10s
      start_period: 90s
      retries: 2

  # Each control-plane node is on its own cloud's network only. On a shared network, Raft would bypass the gateway.
  cp-aws-1:
    <<: *sandstore
    container_name: ${SIM_PREFIX:-}cp-aws-1
    hostname: cp-aws-1
    environment:
      <<: *control-plane-environment
      NODE_ID: cp-aws-1
    networks:
      net-aws: {ipv4_address: "${SIM_SUBNET:-10.110}.1.10"}
    ports:
      - 127.0.0.1:${SIM_ETCD_API_PORT:-9179}:2379
      - 127.0.0.1:${SIM_CONSOLE_PORT:-9140}:9400
    volumes: ["cp-aws-1:/var/lib/sandstore"]

  cp-gcp-1:
    <<: *sandstore
    container_name: ${SIM_PREFIX:-}cp-gcp-1
    hostname: cp-gcp-1
    environment:
      <<: *control-plane-environment
      NODE_ID: cp-gcp-1
    networks:
      net-gcp: {ipv4_address: "${SIM_SUBNET:-10.110}.2.10"}
    volumes: ["cp-gcp-1:/var/lib/sandstore"]

  cp-azure-1:
    <<: *sandstore
    container_name: ${SIM_PREFIX:-}cp-azure-1
    hostname: cp-azure-1
    environment:
      <<: *control-plane-environment
      NODE_ID: cp-azure-1
    networks:
      net-azure: {ipv4_address: "${SIM_SUBNET:-10.110}.3.10"}
    volumes: ["cp-azure-1:/var/lib/sandstore"]

  worker-aws-1:
    <<: *worker
    container_name: ${SIM_PREFIX:-}worker-aws-1
    hostname: worker-aws-1
    environment:
      <<: *worker-environment
      WORKER_NAME: worker-aws-1
      WORKER_HOST: worker-aws-1
      WORKER_CLOUD: aws
      ORCHESTRATOR_ADDR: cp-aws-1:2379,cp-gcp-1:2379,cp-azure-1:2379
    networks:
      net-aws: {ipv4_address: "${SIM_SUBNET:-10.110}.1.21"}
    depends_on:
      cp-aws-1: {condition: service_healthy}
      minio: {condition: service_healthy}

  worker-aws-2:
    <<: *worker
    container_name: ${SIM_PREFIX:-}worker-aws-2
    hostname: worker-aws-2
    environment:
      <<: *worker-environment
      WORKER_NAME: worker-aws-2
      WORKER_HOST: worker-aws-2
      WORKER_CLOUD: aws
      ORCHESTRATOR_ADDR: cp-aws-1:2379,cp-gcp-1:2379,cp-azure-1:2379
    networks:
      net-aws: {ipv4_address: "${SIM_SUBNET:-10.110}.1.22"}
    depends_on:
      cp-aws-1: {condition: service_healthy}
      minio: {condition: service_healthy}

  worker-gcp-1:
    <<: *worker
    container_name: ${SIM_PREFIX:-}worker-gcp-1
    hostname: worker-gcp-1
    environment:
      <<: *worker-environment
      WORKER_NAME: worker-gcp-1
      WORKER_HOST: worker-gcp-1
      WORKER_CLOUD: gcp
      ORCHESTRATOR_ADDR: cp-gcp-1:2379,cp-aws-1:2379,cp-azure-1:2379
    networks:
      net-gcp: {ipv4_address: "${SIM_SUBNET:-10.110}.2.21"}
    depends_on:
      cp-gcp-1: {condition: service_healthy}
      minio: {condition: service_healthy}

  worker-azure-1:
    <<: *worker
    container_name: ${SIM_PREFIX:-}worker-azure-1
    hostname: worker-azure-1
    environment:
      <<: *worker-environment
      WORKER_NAME: worker-azure-1
      WORKER_HOST: worker-azure-1
      WORKER_CLOUD: azure
      ORCHESTRATOR_ADDR: cp-azure-1:2379,cp-aws-1:2379,cp-gcp-1:2379
    networks:
      net-azure: {ipv4_address: "${SIM_SUBNET:-10.110}.3.21"}
    depends_on:
      cp-azure-1: {condition: service_healthy}
      minio: {condition: service_healthy}

# DefaultGatewayIPv4 makes the gateway container the default route of the others, which therefore need no capabilities.
# `internal: true` would make Docker drop the routed packets.
networks:
  net-aws:
    name: ${SIM_PREFIX:-}net-aws
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}
    ipam:
      config:
        - subnet: ${SIM_SUBNET:-10.110}.1.0/24
          gateway: ${SIM_SUBNET:-10.110}.1.254
          aux_addresses: {DefaultGatewayIPv4: "${SIM_SUBNET:-10.110}.1.1"}
  net-gcp:
    name: ${SIM_PREFIX:-}net-gcp
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}
    ipam:
      config:
        - subnet: ${SIM_SUBNET:-10.110}.2.0/24
          gateway: ${SIM_SUBNET:-10.110}.2.254
          aux_addresses: {DefaultGatewayIPv4: "${SIM_SUBNET:-10.110}.2.1"}
  net-azure:
    name: ${SIM_PREFIX:-}net-azure
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}
    ipam:
      config:
        - subnet: ${SIM_SUBNET:-10.110}.3.0/24
          gateway: ${SIM_SUBNET:-10.110}.3.254
          aux_addresses: {DefaultGatewayIPv4: "${SIM_SUBNET:-10.110}.3.1"}

volumes:
  store:
  cp-aws-1:
  cp-gcp-1:
  cp-azure-1:
