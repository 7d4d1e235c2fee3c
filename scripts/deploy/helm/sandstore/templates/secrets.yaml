{{- /*
A generated key must never be replaced, because volumes, users' access keys and backups are useless without it.

With a cluster, a hook creates each Secret that is missing. Hooks are not part of a revision, so no upgrade, rollback or
uninstallation touches the Secret afterwards.

Without a cluster (`helm template`, Argo CD), each rendering has new keys. Those Secrets are immutable and have a type
of their own, so Kubernetes refuses to apply them over any existing Secret.
*/ -}}
{{- $name := include "sandstore.name" . }}
{{- $seesCluster := lookup "v1" "Service" .Release.Namespace "" }}
{{- /* `helm template --dry-run=server` for a running release: `kubectl apply --prune` deletes what is omitted. */}}
{{- $repeats := and .Release.IsInstall (include "sandstore.running" . | fromJson) }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
{{- $hook := merge (dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-10"
  "meta.helm.sh/release-name" .Release.Name "meta.helm.sh/release-namespace" .Release.Namespace) $keep }}

{{- $suffixes := list }}
{{- if not .Values.auth.existingSecret }}{{ $suffixes = append $suffixes "-credentials" }}{{ end }}
{{- if and .Values.encryption.enabled (not .Values.encryption.existingSecret) }}
{{- $suffixes = append $suffixes "-encryption" }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) (not .Values.tls.certificateSecret) }}
{{- $suffixes = append $suffixes "-ca" }}
{{- end }}

{{- range $suffix := $suffixes }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace (print $name $suffix) }}
{{- $secret := pick $old "type" "immutable" "data" }}
{{- if not $old }}
{{- $data := dict }}
{{- if eq $suffix "-credentials" }}
{{- $data = dict "cluster-key" (randAlphaNum 64) "root-access-key" (randAlphaNum 20 | upper)
  "root-secret-key" (randAlphaNum 40) }}
{{- else if eq $suffix "-encryption" }}
{{- $data = dict "encryption-key" (randAlphaNum 64) }}
{{- else }}
{{- $ca := genCA (printf "%s CA" $name) 3650 }}
{{- $data = dict "tls.crt" $ca.Cert "tls.key" $ca.Key }}
{{- end }}
{{- range $key := keys $data }}{{ $_ := set $data $key (get $data $key | b64enc) }}{{ end }}
{{- $secret = dict "data" $data "type" (eq $suffix "-ca" | ternary "kubernetes.io/tls" "Opaque") }}
{{- if not $seesCluster }}{{ $secret = dict "data" $data "type" "sandstore/generated" "immutable" true }}{{ end }}
{{- end }}
{{- $annotations := and $seesCluster (not $repeats) | empty | ternary $keep $hook }}
{{- if or (not $old) $repeats }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sandstore.metadata" (list $ $suffix $annotations) | nindent 2 }}
{{ toYaml $secret }}
{{- end }}

{{- if eq $suffix "-ca" }}
{{- $certificate := get $secret.data "tls.crt" | b64dec }}
{{- $published := lookup "v1" "ConfigMap" $.Release.Namespace (print $name $suffix) }}
{{- /* In chart 0.1 it is part of the revision, and Helm would delete it without the annotation. */}}
{{- $isKept := dig "metadata" "annotations" "helm.sh/resource-policy" "" $published }}
{{- if or $repeats (not $isKept) (ne (dig "data" "ca.crt" "" $published) $certificate) }}
---
# For clients, which must not see the CA's key.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "sandstore.metadata" (list $ $suffix $annotations) | nindent 2 }}
{{- if not $seesCluster }}
immutable: true
{{- end }}
data:
  ca.crt: {{ quote $certificate }}
{{- end }}
{{- end }}
{{- end }}
