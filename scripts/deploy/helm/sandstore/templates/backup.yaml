{{- if .Values.backup.enabled }}
{{- $s3 := .Values.backup.s3 }}
{{- $claim := empty $s3 | ternary (include "sandstore.backupClaim" .) "" }}
{{- $directory := include "sandstore.backupAddress" (list $s3 (include "sandstore.backupDirectory" .)) }}
{{- $job := dict "root" . "tls" (include "sandstore.tls" .) "claim" $claim "s3" $s3 "retries" 3 }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "sandstore.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- with .Values.backup.timeoutHours }}
      activeDeadlineSeconds: {{ mul 3600 . }}
      {{- end }}
      {{- $create := dict "name" "create" "args" (list "backup" "create" $directory "--strict") }}
      {{- $prune := list "backup" "prune" $directory (printf "--keep=%d" (int .Values.backup.keep)) }}
      {{- range $period := list "Daily" "Weekly" "Monthly" }}
      {{- with get $.Values.backup (print "keep" $period) }}
      {{- $prune = append $prune (printf "--keep-%s=%d" (lower $period) (int .)) }}
      {{- end }}
      {{- end }}
      {{- /* A failed step ends the run, so a full destination must be pruned first. */}}
      {{- $first := dict "name" "prune-first" "args" (concat $prune (list "--keep-unfinished" "--best-effort")) }}
      {{- $steps := list $first $create (dict "name" "prune" "args" $prune) }}
      {{- with .Values.backup.readPercent }}
      {{- $verify := list "backup" "verify" $directory (printf "--read-percent=%d" (int .)) }}
      {{- $steps = append $steps (dict "name" "verify" "args" $verify) }}
      {{- end }}
      {{- $backup := dict "steps" $steps "encryptionSecret" (include "sandstore.encryptionSecret" .) }}
      {{- include "sandstore.jobSpec" (merge $backup $job) | nindent 6 }}
{{- if not (or $s3 .Values.backup.existingClaim) }}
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
