{{- /*
Hooks compare the new values with the running StatefulSets, so that an upgrade that repairs a broken installation does
not depend on a working cluster. Where Helm cannot look, as in `helm template`, the scale-down hook is always there.
*/ -}}
{{- $tls := include "sandstore.tls" . }}
{{- $runningTls := $tls }}
{{- $scaleDown := list "cluster" "scale-down" }}
{{- with .Values.scaleDown.timeout }}
{{- $scaleDown = append $scaleDown (printf "--timeout=%s" .) }}
{{- end }}
{{- $shrinks := false }}
{{- $checks := list }}
{{- range $set := (include "sandstore.sets" . | fromJson).sets }}
{{- $scaleDown = append $scaleDown (printf "%s=%d" $set.name (int $set.replicas)) }}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set.name }}
{{- if or (not $running) (gt (int $running.spec.replicas) (int $set.replicas)) }}
{{- $shrinks = true }}
{{- end }}
{{- if $running }}
{{- $runningTls = dig "metadata" "annotations" "sandstore/tls" $tls $running }}

{{- /* A rolling update stops the highest pod at once, even if a lower one is down. */}}
{{- $checksum := include "sandstore.nodePod" (dict "root" $ "set" $set) | sha256sum }}
{{- $rolls := ne $checksum (dig "metadata" "annotations" "sandstore/pod-checksum" "" $running) }}
{{- $isDegraded := lt (int $running.status.readyReplicas) (int $running.spec.replicas) }}
{{- if and $rolls $isDegraded (ne $set.roles "coordination") }}
{{- $highest := printf "%s-%d" $set.name (sub (min $running.spec.replicas (int $set.replicas)) 1) }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $.Release.Namespace $highest) }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- $address := printf "--http=%s.%s:9400" $highest (include "sandstore.podDomain" $) }}
{{- $checks = append $checks (dict "name" $set.component "args" (list "health" "--maintenance" "--wait=4m" $address)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* `replicas` declares the size (--shrink). Images before 0.4 refuse the flag, but ignore the variable. */}}
{{- $step := dict "name" "scale-down" "args" $scaleDown "env" (list (dict "name" "SANDSTORE_SHRINK" "value" "true")) }}
{{- with and $shrinks .Values.scaleDown.enabled | ternary (prepend $checks $step) $checks }}
---
{{ include "sandstore.hook" (dict "root" $ "tls" $runningTls "suffix" "-pre-upgrade" "hook" "pre-upgrade"
  "retries" 0 "steps" .) }}
{{- end }}
{{- if .Values.scaleDown.enabled }}
---
{{- /* A rollback runs the hooks that were stored with the revision that it returns to. */}}
{{ include "sandstore.hook" (dict "root" $ "tls" $tls "suffix" "-pre-rollback" "hook" "pre-rollback"
  "retries" 0 "steps" (list $step)) }}
{{- end }}

{{- with .Values.restore }}
{{- if or .claim .s3 }}
{{- $source := include "sandstore.backupAddress" (list .s3 .directory) }}
{{- $await := list "health" "--wait=30m" (printf "--http=%s:9400" (include "sandstore.service" $)) }}
{{- $restore := list "backup" "restore" $source (printf "--backup=%s" .backup) }}
---
{{ include "sandstore.hook" (dict "root" $ "tls" $tls "suffix" "-restore" "hook" "post-install" "keep" true
  "retries" 3 "claim" .claim "s3" .s3 "encryptionSecret" .encryptionSecret
  "steps" (list (dict "name" "await-cluster" "args" $await) (dict "name" "restore" "args" $restore))) }}
{{- end }}
{{- end }}
