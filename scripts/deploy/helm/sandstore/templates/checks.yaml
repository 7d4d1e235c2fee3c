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
{{- range $key, $secret := pick (get $.Values $feature) "existingSecret" "formerSecret" "certificateSecret" }}
{{- if and $secret (not (get $.Values $feature).enabled) }}
{{- fail (printf "%s.%s needs %s.enabled" $feature $key $feature) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Values.tls.existingSecret .Values.tls.certificateSecret }}
{{- fail "set either tls.existingSecret (a CA that issues certificates) or tls.certificateSecret, not both" }}
{{- end }}

{{- range .Values.extraVolumes }}
{{- if has .name (list "data" "tmp" "secrets" "ca" "tls") }}
{{- fail (printf "extraVolumes: the chart uses the name %s itself; choose another" .name) }}
{{- end }}
{{- end }}

{{- range list .Values.backup.s3 (.Values.restore).s3 | compact }}
{{- if not (and .bucket .endpoint) }}
{{- fail "backup.s3 and restore.s3 need a bucket and an endpoint" }}
{{- end }}
{{- end }}
{{- if or (and .Values.backup.s3 .Values.backup.existingClaim) (and (.Values.restore).s3 (.Values.restore).claim) }}
{{- fail "give a backup or a restore a claim or s3, not both" }}
{{- end }}

{{- with .Values.restore }}
{{- if and (values . | compact) (not (and (or .claim .s3) .directory)) }}
{{- fail "a restore needs restore.directory, and restore.claim or restore.s3" }}
{{- end }}
{{- $store := ($.Values.backup.s3).bucket | default (include "sandstore.backupClaim" $) }}
{{- $own := list $store (include "sandstore.backupDirectory" $) }}
{{- $source := list ((.s3).bucket | default .claim) .directory }}
{{- if and $.Release.IsInstall $.Values.backup.enabled (deepEqual $own $source) (not .backup) }}
{{- fail "set restore.backup: this release backs up into restore.directory, so the newest backup could be its own" }}
{{- end }}
{{- end }}

{{- $other := .Values.roles.enabled | ternary $name (printf "%s-master" $name) }}
{{- with lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $other) }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name }}
{{- fail (printf "roles.enabled cannot change while the claim data-%s-0 exists; restore into a new release" $other) }}
{{- end }}
{{- end }}

{{- with include "sandstore.running" . | fromJson }}
{{- $modes := list (dig "metadata" "annotations" "sandstore/tls" "" .) (include "sandstore.tls" $) }}
{{- if and (has "off" $modes) (has "required" $modes) }}
{{- fail "old and new pods could not connect: upgrade with tls.enabled=true and tls.mode=optional first" }}
{{- end }}
{{- if and (eq (dig "metadata" "annotations" "sandstore/encryption" "" .) "true") (not $.Values.encryption.enabled) }}
{{- fail "the volumes are encrypted: keep encryption.enabled=true (--reuse-values keeps all earlier values)" }}
{{- end }}

{{- /* The kubelet would copy a new key into the running pods, over what may be the last copy of the old one. */}}
{{- $mounted := dig "metadata" "annotations" "sandstore/secrets" "" . | splitList "," }}
{{- range $secret := include "sandstore.secrets" $ | splitList "," }}
{{- $isGenerated := not (has $secret (list $.Values.auth.existingSecret $.Values.tls.existingSecret
  $.Values.tls.certificateSecret $.Values.encryption.existingSecret)) }}
{{- if and $isGenerated (has $secret $mounted) (not (lookup "v1" "Secret" $.Release.Namespace $secret)) }}
{{- fail (printf "the Secret %s is missing, and new keys would not fit the cluster: restore it" $secret) }}
{{- end }}
{{- end }}

{{- /* Another Secret must fit the running cluster. */}}
{{- $auth := list $ "cluster-key" (first $mounted) (include "sandstore.authSecret" $) $.Values.auth.existingSecret }}
{{- if include "sandstore.changesKey" $auth }}
{{- fail (printf "another cluster-key would split the cluster and invalidate all access keys: copy it from %s"
  (first $mounted)) }}
{{- end }}
{{- $isEncrypted := eq (dig "metadata" "annotations" "sandstore/encryption" "" .) "true" }}
{{- if and $isEncrypted (not $.Values.encryption.formerSecret) }}
{{- $new := include "sandstore.encryptionSecret" $ }}
{{- $own := $.Values.encryption.existingSecret }}
{{- if include "sandstore.changesKey" (list $ "encryption-key" (last $mounted) $new $own) }}
{{- fail (printf "the volumes need their present key: also set encryption.formerSecret=%s" (last $mounted)) }}
{{- end }}
{{- end }}
{{- if and (not (has "off" $modes)) (gt (len $mounted) 1) (or $.Values.roles.enabled (gt (int .spec.replicas) 1)) }}
{{- $old := index $mounted 1 }}
{{- $new := include "sandstore.caSecret" $ }}
{{- $own := coalesce $.Values.tls.certificateSecret $.Values.tls.existingSecret }}
{{- $shares := false }}
{{- $before := (lookup "v1" "Secret" $.Release.Namespace $old).data | default dict }}
{{- $after := (lookup "v1" "Secret" $.Release.Namespace $new).data | default dict }}
{{- $trusted := get $after (include "sandstore.caKey" $) | b64dec | nospace }}
{{- range print (get $before "tls.crt" | b64dec) (get $before "ca.crt" | b64dec) | nospace | splitList "-----" }}
{{- $shares = or $shares (and (gt (len .) 64) (contains . $trusted)) }}
{{- end }}
{{- if and (not $shares) (include "sandstore.changesKey" (list $ "tls.key" $old $new $own)) }}
{{- fail (printf "old and new pods would not trust each other: to renew the CA, put it into the Secret %s" $old) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Kubernetes would refuse this too, but only after the hook has drained pods. */}}
{{- range $set := (include "sandstore.sets" . | fromJson).sets }}
{{- $wanted := include "sandstore.claimSettings" $set }}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set.name }}
{{- $installed := dig "metadata" "annotations" "sandstore/claim" $wanted $running }}
{{- if ne $installed $wanted }}
{{- fail (printf "the StatefulSet %s must keep %s; to grow a volume, edit its claim" $set.name $installed) }}
{{- end }}
{{- end }}
