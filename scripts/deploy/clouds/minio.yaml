# On top of compose.yaml when MINIO_IMAGE is set: MinIO instead of Sandstore as the object store, with its own volume.

services:
  minio:
    image: ${MINIO_IMAGE:-}
    command: ["server", "/data", "--console-address", ":9001", "--certs-dir", "/tmp/certs"]
    environment:
      MINIO_ROOT_USER: ${S3_ACCESS_KEY:-demo}
      MINIO_ROOT_PASSWORD: ${S3_SECRET_KEY:-everybody-knows-this}
      MINIO_UPDATE: "off"
      MC_CONFIG_DIR: /tmp/mc
      MC_HOST_store: http://${S3_ACCESS_KEY:-demo}:${S3_SECRET_KEY:-everybody-knows-this}@127.0.0.1:9000
    volumes: ["minio:/data"]
    healthcheck:
      test: ["CMD", "mc", "mb", "--ignore-existing", "store/pipeline-data"]

volumes:
  minio:
