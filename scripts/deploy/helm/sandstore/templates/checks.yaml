{{- /* Refuses values that contradict each other or the running cluster. It renders nothing. */ -}}
{{- $name := include "sandstore.name" . }}

{{- if .Values.ingress.enabled }}
{{- $hosts := values .Values.ingress.hosts | compact }}
{{- if not $hosts }}
{{- fail "ingress.enabled needs at least one of ingress.hosts" }}
{{- end }}
{{- if ne (len $hosts) (len (uniq $hosts)) }}
{{- fail "ingress.hosts must give each API a host name of its own" }}
{{- end }}
{{- range $api, $host := omit .Values.ingress.hosts "console" }}
{{- if and $host (not (get $.Values $api).enabled) }}
{{- fail (printf "ingress.hosts.%s needs %s.enabled" $api $api) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $feature := list "tls" "encryption" }}
{{- with get $.Values $feature }}
{{- if and .existingSecret (not .enabled) }}
{{- fail (printf "%s.existingSecret needs %s.enabled" $feature $feature) }}
{{- end }}
{{- end }}
{{- end }}

{{- with .Values.restore }}
{{- if and (values . | compact) (not (and .claim .directory)) }}
{{- fail "a restore needs both restore.claim and restore.directory" }}
{{- end }}
{{- $own := list (include "sandstore.backupClaim" $) (include "sandstore.backupDirectory" $) }}
{{- if and $.Release.IsInstall $.Values.backup.enabled (deepEqual $own (list .claim .directory)) (not .backup) }}
{{- fail "set restore.backup: this release backs up into restore.directory, so the newest backup could be its own" }}
{{- end }}
{{- end }}

{{- $other := .Values.roles.enabled | ternary $name (printf "%s-master" $name) }}
{{- with lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $other) }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name }}
{{- fail (printf "roles.enabled cannot change while the claim data-%s-0 exists; restore into a new release" $other) }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (first (include "sandstore.sets" . | fromJson).sets).name }}
{{- $modes := list (dig "metadata" "annotations" "sandstore/tls" "" .) (include "sandstore.tls" $) }}
{{- if and (has "off" $modes) (has "required" $modes) }}
{{- fail "old and new pods could not connect: upgrade with tls.enabled=true and tls.mode=optional first" }}
{{- end }}
{{- if and (eq (dig "metadata" "annotations" "sandstore/encryption" "" .) "true") (not $.Values.encryption.enabled) }}
{{- fail "the volumes are encrypted: keep encryption.enabled=true (--reuse-values keeps all earlier values)" }}
{{- end }}
{{- end }}
