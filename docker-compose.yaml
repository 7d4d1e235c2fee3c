# Three nodes, etcd to find each other, and a check that the whole works:
#
#   docker compose up        (or docker-compose up: this file keeps to what both 1.29 and v2 understand)
#   docker compose exec node-1 sandstore fs ls /
#   docker compose down -v   removes everything, data included
#
# What can be set is in .env, with the defaults. Variations on this cluster are in scripts/deploy/:
#
#   docker compose -f docker-compose.yaml -f scripts/deploy/five-nodes.yaml up
#
# There is no shell in the image: every command here is a program and its arguments.

x-sandstore: &sandstore
  image: ${SANDSTORE_IMAGE:-sandstore:local}
  init: true
  read_only: true
  tmpfs:
    - /tmp
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  logging: &logging
    driver: json-file
    options:
      max-size: ${CONTAINER_LOG_SIZE:-16m}
      max-file: "3"

x-node: &node
  <<: *sandstore
  command: node
  depends_on:
    etcd-init:
      condition: service_completed_successfully
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck: &healthcheck
    test: ["CMD", "/usr/local/bin/sandstore", "health"]
    interval: 1s
    timeout: 3s
    retries: 60

x-node-environment: &node-environment
  ETCD_ENDPOINTS: etcd:2379
  LOG_DIR: /var/log/sandstore
  LOG_LEVEL: ${LOG_LEVEL:-info}
  SANDSTORE_LOG_FORMAT: ${SANDSTORE_LOG_FORMAT:-text}
  SANDSTORE_LOG_FILE_SIZE: ${SANDSTORE_LOG_FILE_SIZE:-64MiB}
  SANDSTORE_LOG_FILES: ${SANDSTORE_LOG_FILES:-5}
  SANDSTORE_COPIES: ${SANDSTORE_COPIES:-3}
  SANDSTORE_ELECTION_TIMEOUT: ${SANDSTORE_ELECTION_TIMEOUT:-1000}
  SANDSTORE_HEARTBEAT_INTERVAL: ${SANDSTORE_HEARTBEAT_INTERVAL:-50}
  SANDSTORE_SNAPSHOT_LOG_SIZE: ${SANDSTORE_SNAPSHOT_LOG_SIZE:-256MiB}
  SANDSTORE_TLS: "off"  # Published on this machine alone. scripts/deploy/secure.yaml turns it on.
  SANDSTORE_INSECURE: "true"  # Likewise: nobody is asked who they are.
  SANDSTORE_S3_LISTEN: ":9000"
  SANDSTORE_ROOT_ACCESS_KEY: demo  # For S3, whose clients must sign. A node with identities refuses this secret.
  SANDSTORE_ROOT_SECRET_KEY: everybody-knows-this
  SANDSTORE_SERVERS: &servers node-1:8080,node-2:8080,node-3:8080

services:
  etcd:
    image: ${ETCD_IMAGE:-quay.io/coreos/etcd:v3.5.16}
    command:
      - /usr/local/bin/etcd
      - --name=etcd
      - --data-dir=/var/lib/etcd
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://etcd:2379
      - --log-level=warn
    init: true
    read_only: true
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    logging: *logging
    volumes:
      - etcd:/var/lib/etcd
    restart: unless-stopped
    healthcheck:
      test: ["CMD", "/usr/local/bin/etcdctl", "endpoint", "health"]
      interval: 1s
      timeout: 5s
      retries: 60

  # Writes the member records, and is done. Again: changes nothing.
  etcd-init:
    <<: *sandstore
    build:
      context: .
      args:
        SANDSTORE_COMMIT: ${SANDSTORE_COMMIT:-unknown}
        CREATED: ${CREATED:-1970-01-01T00:00:00Z}
        BUILD: ${IMAGE_BUILD:-default}
        JOBS: ${JOBS:-}
        PROFILE: ${PROFILE:-}
        COMMUNICATOR: ${COMMUNICATOR:-}
        DISCOVERY: ${DISCOVERY:-}
        REPLICATOR: ${REPLICATOR:-}
        CHUNK_STORE: ${CHUNK_STORE:-}
        TRACE: ${TRACE:-}
        TOOLS: ${TOOLS:-}
        MOUNT: ${MOUNT:-}
        TLS: ${TLS:-}
        SEARCH: ${SEARCH:-}
    command:
      - cluster
      - init
      - --etcd-endpoints=etcd:2379
    environment:
      SANDSTORE_NODES: node-1=node-1:8080,node-2=node-2:8080,node-3=node-3:8080
    depends_on:
      etcd:
        condition: service_healthy
    healthcheck:
      disable: true
    restart: "no"

  node-1:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-1
      SANDSTORE_S3_ADVERTISE: ":${NODE_1_S3_PORT:-9001}"
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_1_PORT:-8081}:8080
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_1_HTTP_PORT:-9401}:9400
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_1_S3_PORT:-9001}:9000
    volumes:
      - node-1:/var/lib/sandstore
      - logs:/var/log/sandstore

  node-2:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-2
      SANDSTORE_S3_ADVERTISE: ":${NODE_2_S3_PORT:-9002}"
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_2_PORT:-8082}:8080
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_2_HTTP_PORT:-9402}:9400
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_2_S3_PORT:-9002}:9000
    volumes:
      - node-2:/var/lib/sandstore
      - logs:/var/log/sandstore

  node-3:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-3
      SANDSTORE_S3_ADVERTISE: ":${NODE_3_S3_PORT:-9003}"
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_3_PORT:-8083}:8080
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_3_HTTP_PORT:-9403}:9400
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_3_S3_PORT:-9003}:9000
    volumes:
      - node-3:/var/lib/sandstore
      - logs:/var/log/sandstore

  # Waits for a leader, writes, reads and removes, and exits 0 with SMOKE OK. The cluster stays up.
  smoke:
    <<: *sandstore
    entrypoint: ["/usr/local/bin/smoke"]
    command: ["--log-dir=/var/log/sandstore"]
    environment:
      SANDSTORE_SERVERS: *servers
      SANDSTORE_HINT: |
        To try S3:
          export AWS_ENDPOINT_URL=http://127.0.0.1:${NODE_1_S3_PORT:-9001} AWS_REGION=us-east-1
          export AWS_ACCESS_KEY_ID=demo AWS_SECRET_ACCESS_KEY=everybody-knows-this
          aws s3 mb s3://photos && echo hello | aws s3 cp - s3://photos/hello
          python3 -c "import boto3; print(boto3.client('s3').list_objects_v2(Bucket='photos')['Contents'])"
    volumes:
      - logs:/var/log/sandstore:ro
    depends_on:
      node-1:
        condition: service_started
      node-2:
        condition: service_started
      node-3:
        condition: service_started
    healthcheck:
      disable: true
    restart: "no"

volumes:
  etcd:
  node-1:
  node-2:
  node-3:
  logs:
