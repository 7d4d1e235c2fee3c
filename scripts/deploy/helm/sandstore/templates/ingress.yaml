{{- if .Values.ingress.enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "sandstore.metadata" (list . "" .Values.ingress.annotations) | nindent 2 }}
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
