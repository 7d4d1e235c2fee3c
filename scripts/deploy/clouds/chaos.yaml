# For scripts/chaos --clouds, on top of compose.yaml. Its clients run on the host, so the nodes must redirect them by IP
# address, and it follows the nodes' logs in the directory CHAOS_LOGS.

x-chaos-node: &chaos-node
  restart: "no"
  environment:
    LOG_DIR: /var/log/sandstore
    PEERS: ${CHAOS_PEERS}
    SANDSTORE_SNAPSHOT_LOG_SIZE: 16MiB
  volumes: ["${CHAOS_LOGS}:/var/log/sandstore"]

services:
  cp-aws-1: *chaos-node
  cp-gcp-1: *chaos-node
  cp-azure-1: *chaos-node
