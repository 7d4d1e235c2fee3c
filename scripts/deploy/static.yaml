# Three nodes that know each other from a fixed list: no etcd. This file stands alone; PROFILE=static builds an image
# that holds nothing of etcd's either.
#
#   PROFILE=static docker compose --project-directory . -f scripts/deploy/static.yaml up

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
  logging:
    driver: json-file
    options:
      max-size: ${CONTAINER_LOG_SIZE:-16m}
      max-file: "3"

x-node: &node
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
  command: node
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: ["CMD", "/usr/local/bin/sandstore", "health"]
    interval: 1s
    timeout: 3s
    retries: 60

x-node-environment: &node-environment
  PEERS: node-1=node-1:8080,node-2=node-2:8080,node-3=node-3:8080
  LOG_DIR: /var/log/sandstore
  LOG_LEVEL: ${LOG_LEVEL:-info}
  SANDSTORE_TLS: "off"
  SANDSTORE_INSECURE: "true"
  SANDSTORE_LOG_FORMAT: ${SANDSTORE_LOG_FORMAT:-text}
  SANDSTORE_LOG_FILE_SIZE: ${SANDSTORE_LOG_FILE_SIZE:-64MiB}
  SANDSTORE_LOG_FILES: ${SANDSTORE_LOG_FILES:-5}
  SANDSTORE_COPIES: ${SANDSTORE_COPIES:-3}
  SANDSTORE_ELECTION_TIMEOUT: ${SANDSTORE_ELECTION_TIMEOUT:-1000}
  SANDSTORE_HEARTBEAT_INTERVAL: ${SANDSTORE_HEARTBEAT_INTERVAL:-50}
  SANDSTORE_SNAPSHOT_LOG_SIZE: ${SANDSTORE_SNAPSHOT_LOG_SIZE:-256MiB}
  SANDSTORE_SERVERS: &servers node-1:8080,node-2:8080,node-3:8080

services:
  node-1:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-1
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_1_PORT:-8081}:8080
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_1_HTTP_PORT:-9401}:9400
    volumes:
      - node-1:/var/lib/sandstore
      - logs:/var/log/sandstore

  node-2:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-2
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_2_PORT:-8082}:8080
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_2_HTTP_PORT:-9402}:9400
    volumes:
      - node-2:/var/lib/sandstore
      - logs:/var/log/sandstore

  node-3:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-3
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_3_PORT:-8083}:8080
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${NODE_3_HTTP_PORT:-9403}:9400
    volumes:
      - node-3:/var/lib/sandstore
      - logs:/var/log/sandstore

  smoke:
    <<: *sandstore
    entrypoint: ["/usr/local/bin/smoke"]
    command: ["--log-dir=/var/log/sandstore"]
    environment:
      SANDSTORE_SERVERS: *servers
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
  node-1:
  node-2:
  node-3:
  logs:
