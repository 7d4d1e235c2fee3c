# S3 on two nodes behind nginx: each write is on both. When one is lost the other serves reads and refuses writes; for
# writes to go on it takes three (docs/guides/s3.md). This file stands alone: make s3-up, make s3-health, make s3-down.

x-closed: &closed
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  logging: {driver: json-file, options: {max-size: "${CONTAINER_LOG_SIZE:-16m}", max-file: "3"}}

x-node: &node
  <<: *closed
  image: ${SANDSTORE_IMAGE:-sandstore:local}
  command: node

x-node-environment: &node-environment
  PEERS: node-1=node-1:8080,node-2=node-2:8080
  SANDSTORE_SERVERS: node-1:8080,node-2:8080
  SANDSTORE_COPIES: "2"
  SANDSTORE_INSECURE: "true"  # Only S3 asks for a key: the other ports stay on this machine.
  SANDSTORE_S3_LISTEN: ":9000"
  SANDSTORE_S3_ADVERTISE: ":${S3_PORT:-9000}"
  SANDSTORE_ROOT_ACCESS_KEY: ${S3_ACCESS_KEY:-demo}
  SANDSTORE_ROOT_SECRET_KEY: ${S3_SECRET_KEY:-everybody-knows-this}

services:
  node-1:
    <<: *node
    build:
      context: .
      args:
        BUILD: ${IMAGE_BUILD:-default}
        JOBS: ${JOBS:-}
    environment:
      <<: *node-environment
      NODE_ID: node-1
    ports:
      - 127.0.0.1:${NODE_1_HTTP_PORT:-9401}:9400
    volumes:
      - s3-node-1:/var/lib/sandstore

  node-2:
    <<: *node
    environment:
      <<: *node-environment
      NODE_ID: node-2
    ports:
      - 127.0.0.1:${NODE_2_HTTP_PORT:-9402}:9400
    volumes:
      - s3-node-2:/var/lib/sandstore

  balancer:
    <<: *closed
    build: scripts/deploy/balancer
    image: sandstore-balancer:local
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${S3_PORT:-9000}:9000
    depends_on:
      node-1: {condition: service_healthy}
      node-2: {condition: service_healthy}
    healthcheck:
      test: ["CMD", "curl", "-fsS", "http://127.0.0.1:9400/cluster/health"]
      interval: 5s

volumes:
  s3-node-1:
  s3-node-2:
