{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "sandstore.metadata" (list . "" dict .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "sandstore.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: console
      interval: {{ .Values.serviceMonitor.interval }}
      scheme: {{ include "sandstore.scheme" . }}
      {{- if .Values.tls.enabled }}
      tlsConfig:
        serverName: {{ include "sandstore.service" . }}
        ca:
          secret: {name: {{ include "sandstore.caSecret" . }}, key: {{ include "sandstore.caKey" . }}}
      {{- end }}
      # The labels that the alert rules and dashboards expect.
      relabelings:
        - {targetLabel: job, replacement: sandstore}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
