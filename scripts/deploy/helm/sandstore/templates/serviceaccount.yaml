{{- if (.Values.serviceAccount).create }}
{{- $metadata := include "sandstore.metadata" (list . "" .Values.serviceAccount.annotations) | fromYaml }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- set $metadata "name" (include "sandstore.serviceAccount" .) | toYaml | nindent 2 }}
automountServiceAccountToken: {{ .Values.serviceAccount.automount | default false }}
{{- end }}
