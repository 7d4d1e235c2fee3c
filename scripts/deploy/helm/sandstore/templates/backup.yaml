{{- if .Values.backup.enabled }}
{{- $claim := include "sandstore.backupClaim" . }}
{{- $directory := printf "/backups/%s" (include "sandstore.backupDirectory" .) }}
{{- $job := dict "root" . "tls" (include "sandstore.tls" .) "claim" $claim "retries" 3 }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "sandstore.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- $create := dict "name" "create" "args" (list "backup" "create" $directory) }}
      {{- $keep := printf "--keep=%d" (int .Values.backup.keep) }}
      {{- $prune := dict "name" "prune" "args" (list "backup" "prune" $directory $keep) }}
      {{- $backup := dict "steps" (list $create $prune) "encryptionSecret" (include "sandstore.encryptionSecret" .) }}
      {{- include "sandstore.jobSpec" (merge $backup $job) | nindent 6 }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "sandstore.metadata" (list . "-backups" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.backup.size }}
{{- if ne (dig "status" "phase" "" (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim)) "Bound" }}
{{- $bind := dict "name" "bind" "args" (list "version") }}
{{- $spec := include "sandstore.jobSpec" (merge (dict "steps" (list $bind)) $job) }}
---
# Most storage classes bind a claim only when a pod uses it, and `helm --wait` would wait for the first backup.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sandstore.metadata" (list . (printf "-bind-%s" (sha256sum $spec | trunc 6))) | nindent 2 }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
