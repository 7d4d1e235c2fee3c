{{- if .Values.ingress.enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "sandstore.metadata" (list . "") | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - secretName: {{ . }}
      hosts: {{ values $.Values.ingress.hosts | compact | sortAlpha | toJson }}
  {{- end }}
  rules:
    {{- range $api, $host := .Values.ingress.hosts }}
    {{- if $host }}
    - host: {{ $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "sandstore.name" $ }}
                port: {name: {{ eq $api "etcdApi" | ternary "etcd-api" $api }}}
    {{- end }}
    {{- end }}
{{- end }}
