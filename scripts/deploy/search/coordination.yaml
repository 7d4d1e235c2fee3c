# The coordination node of scripts/deploy/search.yaml. Any flag of `sandstore node` can be a key.
roles: [coordination]
listen: ":9300"
http-listen: ":9400"
search-listen: ":9200"
data-dir: /var/lib/sandstore

# No TLS and no authentication: by default the ports are published on 127.0.0.1 only.
insecure: true
