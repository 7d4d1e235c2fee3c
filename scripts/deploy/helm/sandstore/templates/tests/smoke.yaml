apiVersion: v1
kind: Pod
metadata:
  name: {{ include "sandstore.name" . }}-smoke
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sandstore.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- $servers := printf "--servers=%s:8080" (include "sandstore.service" .) }}
  {{- $smoke := dict "name" "smoke" "args" (list "smoke" $servers) }}
  {{- include "sandstore.jobPod" (dict "root" . "tls" (include "sandstore.tls" .) "steps" (list $smoke)) | nindent 2 }}
