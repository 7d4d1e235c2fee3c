# nginx in front of the two nodes of s3-two-nodes.yaml.
FROM debian:bookworm-slim
RUN apt-get update -q && apt-get install -qy --no-install-recommends nginx curl && rm -rf /var/lib/apt/lists
COPY nginx.conf /etc/nginx/nginx.conf
USER www-data
ENTRYPOINT ["nginx", "-e", "stderr"]
