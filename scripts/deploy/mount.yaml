# The cluster's files as a directory of this machine, /mnt/sandstore, beside docker-compose.yaml:
#
#   docker compose -f docker-compose.yaml -f scripts/deploy/mount.yaml up
#
# Needs /dev/fuse. The container may mount (SYS_ADMIN), and what it mounts is seen outside of it (rshared). Where Docker
# says "not a shared mount": mount --bind DIR DIR && mount --make-rshared DIR, with the directory of MOUNT_DIR.
services:
  mount:
    image: ${SANDSTORE_IMAGE:-sandstore:local}
    user: "0:0"
    command: ["mount", "node-1:8080,node-2:8080,node-3:8080", "/mnt/sandstore", "-f", "-o", "allow_other"]
    pid: host  # The mount has to see the programs that use it (docs/guides/mount.md#containers).
    devices: ["/dev/fuse"]
    cap_add: ["SYS_ADMIN"]
    security_opt: ["apparmor:unconfined"]
    volumes:
      - ${MOUNT_DIR:-/mnt/sandstore}:/mnt/sandstore:rshared  # Made when it is not there.
    depends_on:
      smoke: {condition: service_completed_successfully}
    restart: unless-stopped
