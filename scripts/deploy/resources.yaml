# Limits for a machine that does other things too. A node that needs more memory than this is ended by the kernel and
# started again; what it needs grows with the number of files (see docs/reference/limits.md).
#
#   docker compose -f docker-compose.yaml -f scripts/deploy/resources.yaml up

x-node: &node
  deploy:
    resources:
      limits:
        cpus: "${NODE_CPUS:-1.0}"
        memory: ${NODE_MEMORY:-512M}
  ulimits:
    nofile:
      soft: 4096
      hard: 4096

services:
  etcd:
    deploy:
      resources:
        limits:
          cpus: "${ETCD_CPUS:-0.5}"
          memory: ${ETCD_MEMORY:-256M}

  node-1: *node

  node-2: *node

  node-3: *node
