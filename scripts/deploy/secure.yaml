# The cluster of docker-compose.yaml with TLS, identities, an audit log and encrypted disks.
#
#   docker compose -f docker-compose.yaml -f scripts/deploy/secure.yaml up
#   docker compose exec node-1 sandstore user add ada --role=reader      # in a node's container one is root
#   docker compose exec node-1 sandstore key add ada
#
# The first two containers make an authority, the certificates and the cluster's key, in a volume that all others read.
# Where nodes stand on machines of their own, each gets its own two files, ca.crt and cluster.key only, and not on the
# disk that has its data (docs/design/security.md).

x-certificates: &certificates
  cluster-key:
    condition: service_completed_successfully

services:
  certificates: &once
    image: ${SANDSTORE_IMAGE:-sandstore:local}
    command: ["cert", "cluster", "--dir=/var/lib/sandstore", "--nodes=node-1,node-2,node-3", "--client=root"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes:
      - certificates:/var/lib/sandstore  # The volume gets the owner of this directory.
    depends_on:
      etcd-init: {condition: service_completed_successfully}
    healthcheck: {disable: true}
    restart: "no"

  cluster-key:
    <<: *once
    command: ["key", "cluster", "--no-show-root", "/var/lib/sandstore/cluster.key"]
    depends_on:
      certificates: {condition: service_completed_successfully}

  node-1:
    environment: &node-1
      SANDSTORE_TLS: required
      SANDSTORE_TLS_CA: /certificates/ca.crt
      SANDSTORE_TLS_CERT: /certificates/node-1.crt
      SANDSTORE_TLS_KEY: /certificates/node-1.key
      SANDSTORE_AUDIT_FILE: /var/log/sandstore/node-1.audit
      SANDSTORE_INSECURE: "false"
      SANDSTORE_ROOT_ACCESS_KEY: ""  # S3 takes the keys of users.
      SANDSTORE_ROOT_SECRET_KEY: ""
      SANDSTORE_CLUSTER_KEY_FILE: /certificates/cluster.key
      SANDSTORE_ENCRYPTION_KEY_FILE: /certificates/cluster.key
    volumes: ["certificates:/certificates:ro"]
    depends_on: *certificates

  node-2:
    environment:
      <<: *node-1
      SANDSTORE_TLS_CERT: /certificates/node-2.crt
      SANDSTORE_TLS_KEY: /certificates/node-2.key
      SANDSTORE_AUDIT_FILE: /var/log/sandstore/node-2.audit
    volumes: ["certificates:/certificates:ro"]
    depends_on: *certificates

  node-3:
    environment:
      <<: *node-1
      SANDSTORE_TLS_CERT: /certificates/node-3.crt
      SANDSTORE_TLS_KEY: /certificates/node-3.key
      SANDSTORE_AUDIT_FILE: /var/log/sandstore/node-3.audit
    volumes: ["certificates:/certificates:ro"]
    depends_on: *certificates

  smoke:
    environment:
      SANDSTORE_TLS_CA: /certificates/ca.crt
      SANDSTORE_TLS_CERT: /certificates/root.crt
      SANDSTORE_TLS_KEY: /certificates/root.key
      SANDSTORE_HINT: ""
    volumes: ["certificates:/certificates:ro"]
    depends_on: *certificates

volumes:
  certificates:
