# A search cluster: three masters, one coordination node and two data nodes (docs/operations/containers.md).
# This file stands alone.
#
#   make search-up
#   curl http://localhost:9200/_cluster/health
#   scripts/search-cluster compose up -d --scale data=3    three more data nodes
#
# The settings of each role are in scripts/deploy/search/. The environment overrides them.

x-node: &node
  image: ${SANDSTORE_IMAGE:-sandstore:local}
  command: node
  user: "10001:10001"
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
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: ["CMD", "/usr/local/bin/sandstore", "health"]
    interval: 1s
    timeout: 3s
    start_period: 30s
    retries: 5

x-environment: &environment
  CLUSTER_NAME: ${SEARCH_CLUSTER_NAME:-sandstore-search}
  LOG_LEVEL: ${LOG_LEVEL:-info}
  SANDSTORE_SERVERS: &masters master-1:9300,master-2:9300,master-3:9300  # For commands run in a container.

x-master-environment: &master-environment
  <<: *environment
  SANDSTORE_CONFIG: /etc/sandstore/master.yaml
  RAFT_PEERS: *masters

x-data-environment: &data-environment
  <<: *environment
  SANDSTORE_CONFIG: /etc/sandstore/data.yaml
  MASTER_ADDR: *masters
  STORAGE_TIER: ${STORAGE_TIER:-hot}
  MAX_SHARDS: ${MAX_SHARDS:-1000}
  NUM_THREADS: ${NUM_THREADS:-0}
  MAX_MEMORY: ${MAX_MEMORY:-2G}

# A node without the master role advertises its host name, so each has a fixed one. One listener serves both Raft and
# clients, so a master's two published ports lead to it.
services:
  master-1:
    <<: *node
    build:
      context: .
      args:
        SANDSTORE_COMMIT: ${SANDSTORE_COMMIT:-unknown}
        CREATED: ${CREATED:-1970-01-01T00:00:00Z}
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
    hostname: master-1
    environment:
      <<: *master-environment
      NODE_ID: master-1
      BOOTSTRAP: "true"
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_1_PORT:-9300}:9300
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_1_API_PORT:-9301}:9300
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_1_HTTP_PORT:-9400}:9400
    volumes:
      - master-1-data:/var/lib/sandstore
      - ./scripts/deploy/search/master.yaml:/etc/sandstore/master.yaml:ro

  master-2:
    <<: *node
    hostname: master-2
    environment:
      <<: *master-environment
      NODE_ID: master-2
      BOOTSTRAP: "false"
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_2_PORT:-9310}:9300
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_2_API_PORT:-9311}:9300
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_2_HTTP_PORT:-9410}:9400
    volumes:
      - master-2-data:/var/lib/sandstore
      - ./scripts/deploy/search/master.yaml:/etc/sandstore/master.yaml:ro

  master-3:
    <<: *node
    hostname: master-3
    environment:
      <<: *master-environment
      NODE_ID: master-3
      BOOTSTRAP: "false"
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_3_PORT:-9320}:9300
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_3_API_PORT:-9321}:9300
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${MASTER_3_HTTP_PORT:-9420}:9400
    volumes:
      - master-3-data:/var/lib/sandstore
      - ./scripts/deploy/search/master.yaml:/etc/sandstore/master.yaml:ro

  coordination-1:
    <<: *node
    hostname: coordination-1
    environment:
      <<: *environment
      SANDSTORE_CONFIG: /etc/sandstore/coordination.yaml
      NODE_ID: coordination-1
      MASTER_ADDR: *masters
      SANDSTORE_SEARCH_ADVERTISE: 127.0.0.1:${SEARCH_PORT:-9200}  # Clients that sniff need the published address.
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${SEARCH_PORT:-9200}:9200
    volumes:
      - coordination-1-data:/var/lib/sandstore
      - ./scripts/deploy/search/coordination.yaml:/etc/sandstore/coordination.yaml:ro

  data-1:
    <<: *node
    hostname: data-1
    environment:
      <<: *data-environment
      NODE_ID: data-1
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${DATA_1_PORT:-9303}:9303
    volumes:
      - data-1-data:/var/lib/sandstore
      - ./scripts/deploy/search/data.yaml:/etc/sandstore/data.yaml:ro

  data-2:
    <<: *node
    hostname: data-2
    environment:
      <<: *data-environment
      NODE_ID: data-2
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${DATA_2_PORT:-9313}:9303
    volumes:
      - data-2-data:/var/lib/sandstore
      - ./scripts/deploy/search/data.yaml:/etc/sandstore/data.yaml:ro

  # Compose gives its replicas neither stable names nor named volumes of their own. So they share one volume, in which
  # each takes the first free directory, and is the node of that name: data-pool-1, data-pool-2, ...
  data:
    <<: *node
    scale: 0
    command: [node, --pool, --rejoin-removed]
    environment:
      <<: *data-environment
      NODE_ID: data-pool
    volumes:
      - data-pool:/var/lib/sandstore
      - ./scripts/deploy/search/data.yaml:/etc/sandstore/data.yaml:ro

volumes:
  master-1-data:
  master-2-data:
  master-3-data:
  coordination-1-data:
  data-1-data:
  data-2-data:
  data-pool:
