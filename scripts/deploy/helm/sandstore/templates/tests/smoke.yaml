apiVersion: v1
kind: Pod
metadata:
  name: {{ include "sandstore.name" . }}-smoke
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sandstore.jobLabels" . | nindent 4 }}
  annotations:
    {{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
    {{- merge $hook (.Values.commonAnnotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- $servers := printf "--servers=%s:8080" (include "sandstore.service" .) }}
  {{- $smoke := dict "name" "smoke" "args" (list "smoke" $servers) }}
  {{- include "sandstore.jobPod" (dict "root" . "tls" (include "sandstore.tls" .) "steps" (list $smoke)) | nindent 2 }}
