# Prometheus, Alertmanager and Grafana beside the cluster, with our rules and dashboards:
#
#   docker compose -f docker-compose.yaml -f scripts/deploy/monitoring.yaml up -d
#   http://localhost:9090/alerts    http://localhost:3000/    (dashboards: no login, nothing can be changed)
#   http://localhost:9093/          (to be notified, add a receiver to monitoring/alertmanager.yml)
#
# Read from the environment: PROMETHEUS_, ALERTMANAGER_ and GRAFANA_ with IMAGE and PORT, PUBLISH_ADDRESS (127.0.0.1)
# and PROMETHEUS_RETENTION (15d). Paths are relative to the folder of the first file: both compose versions find them.

services:
  prometheus:
    image: ${PROMETHEUS_IMAGE:-docker.io/prom/prometheus:v2.53.4}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=${PROMETHEUS_RETENTION:-15d}
    volumes:
      - ./scripts/deploy/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./scripts/deploy/monitoring/recording_rules.yml:/etc/prometheus/recording_rules.yml:ro
      - ./scripts/deploy/monitoring/alert_rules.yml:/etc/prometheus/alert_rules.yml:ro
      - ./scripts/deploy/monitoring/anomaly_rules.yml:/etc/prometheus/anomaly_rules.yml:ro
      - prometheus:/prometheus
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${PROMETHEUS_PORT:-9090}:9090
    read_only: true
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    restart: unless-stopped

  alertmanager:
    image: ${ALERTMANAGER_IMAGE:-docker.io/prom/alertmanager:v0.27.0}
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --cluster.listen-address=
    volumes:
      - ./scripts/deploy/monitoring/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager:/alertmanager
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${ALERTMANAGER_PORT:-9093}:9093
    read_only: true
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    restart: unless-stopped

  grafana:
    image: ${GRAFANA_IMAGE:-docker.io/grafana/grafana-oss:11.6.0}
    environment:
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_BASIC_ENABLED: "false"  # Without the login form, the API would still accept admin:admin.
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana-dashboards/sandstore-cluster.json
    volumes:
      # Grafana logs errors if the image's other provisioning directories are hidden.
      - ./scripts/deploy/monitoring/grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ./scripts/deploy/monitoring/grafana/provisioning/datasources:/etc/grafana/provisioning/datasources:ro
      - ./scripts/deploy/monitoring/grafana/dashboards:/var/lib/grafana-dashboards:ro
      - grafana:/var/lib/grafana
    ports:
      - ${PUBLISH_ADDRESS:-127.0.0.1}:${GRAFANA_PORT:-3000}:3000
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    depends_on:
      - prometheus
    restart: unless-stopped

volumes:
  prometheus:
  alertmanager:
  grafana:
