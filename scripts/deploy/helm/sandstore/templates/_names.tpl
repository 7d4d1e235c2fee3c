{{/*
`helm upgrade --reuse-values` keeps the previous chart's defaults, so every template must accept that a value which was
added later is missing.
*/}}

{{/*
The prefix of all names, and the cluster's ID. A StatefulSet's name may have 52 characters, and the longest suffix is
"-coordination". A hash keeps two releases apart if their names had to be shortened or rewritten.
*/}}
{{- define "sandstore.name" -}}
{{- $app := .Values.nameOverride | default "sandstore" -}}
{{- $name := contains $app .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $app) -}}
{{- if or (gt (len $name) 39) (not (regexMatch "^[a-z][-a-z0-9]*$" $name)) -}}
{{- $stem := regexReplaceAll "^([0-9])" $name "s${1}" | replace "." "-" | trunc 32 | trimSuffix "-" -}}
{{- $name = printf "%s-%s" $stem (print .Release.Name (.Values.nameOverride | default "") | sha256sum | trunc 6) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end -}}

{{/* A registry that is set replaces the one in the repository's name. */}}
{{- define "sandstore.image" -}}
{{- $image := .Values.image -}}
{{- $repository := $image.repository -}}
{{- with (.Values.global).imageRegistry | default $image.registry -}}
{{- $path := regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "" -}}
{{- $prefix := printf "%s/" (trimSuffix "/" .) -}}
{{- $repository = hasPrefix $prefix $repository | ternary $repository (print $prefix $path) -}}
{{- end -}}
{{- if $image.digest -}}
{{ $repository }}@{{ $image.digest }}
{{- else -}}
{{ $repository }}:{{ kindIs "string" $image.tag | ternary $image.tag (int64 $image.tag) }}
{{- end -}}
{{- end -}}

{{- define "sandstore.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default "sandstore" }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The user's labels, without those that selectors use. Takes (list $ LABELS), which override commonLabels. */}}
{{- define "sandstore.userLabels" -}}
{{- $labels := merge (dict) (last . | default dict) ((first .).Values.commonLabels | default dict) -}}
{{- with omit $labels "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component"
  "sandstore/member" -}}
{{ toYaml . }}
{{- end -}}
{{- end -}}

{{/* An object's name, namespace, annotations and labels. Takes (list $ SUFFIX [ANNOTATIONS [LABELS]]). */}}
{{- define "sandstore.metadata" -}}
{{- $arguments := concat . (list dict dict) -}}
{{- $ := first . -}}
{{- $own := dict "app.kubernetes.io/version" $.Chart.AppVersion "app.kubernetes.io/managed-by" $.Release.Service
  "helm.sh/chart" (printf "%s-%s" $.Chart.Name $.Chart.Version | replace "+" "_") -}}
name: {{ include "sandstore.name" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
{{- with merge (dict) (index $arguments 2 | default dict) ($.Values.commonAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
labels:
  {{- include "sandstore.userLabels" (list $ (merge $own (index $arguments 3 | default dict))) | nindent 2 }}
  {{- include "sandstore.selector" $ | nindent 2 }}
{{- end -}}

{{/* Empty: the namespace's default account. */}}
{{- define "sandstore.serviceAccount" -}}
{{- with .Values.serviceAccount -}}
{{ .name | default (.create | empty | ternary "" (include "sandstore.name" $)) }}
{{- end -}}
{{- end -}}

{{/*
The StatefulSets, as JSON: {"sets": [...]}. The first has the masters, and the last serves the clients. Each has
`component`, `name`, `suffix`, `roles`, `replicas`, and the values that a role can override.
*/}}
{{- define "sandstore.sets" -}}
{{- $shared := pick .Values "config" "persistence" "resources" "nodeSelector" "tolerations" "affinity" -}}
{{- $sets := list -}}
{{- range $component := .Values.roles.enabled | ternary (list "master" "data" "coordination") (list "node") -}}
{{- $set := deepCopy $shared -}}
{{- if eq $component "node" -}}
{{- $set = merge $set (dict "suffix" "" "roles" "master,data,coordination" "replicas" $.Values.replicas) -}}
{{- else -}}
{{- $own := dict "suffix" (printf "-%s" $component) "roles" $component -}}
{{- $set = mergeOverwrite $set (deepCopy (get $.Values.roles $component)) $own -}}
{{- end -}}
{{- $name := print (include "sandstore.name" $) $set.suffix -}}
{{- $sets = append $sets (merge $set (dict "component" $component "name" $name)) -}}
{{- end -}}
{{- toJson (dict "sets" $sets) -}}
{{- end -}}

{{/* The first StatefulSet as it is in the cluster, as JSON. Empty if there is none, or if Helm cannot look. */}}
{{- define "sandstore.running" -}}
{{- $name := (first (include "sandstore.sets" . | fromJson).sets).name -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace $name | toJson -}}
{{- end -}}

{{/*
"true" if pods with TLS run `sandstore cert watch`, else "false". Images before 0.4 lack that command, so a running
release without it gets it only with another image.
*/}}
{{- define "sandstore.renews" -}}
{{- $renews := .Values.tls.renew -}}
{{- if not (kindIs "bool" $renews) -}}
{{- $running := include "sandstore.running" . | fromJson -}}
{{- $renews = true -}}
{{- if and $running (ne (dig "metadata" "annotations" "sandstore/renews" "" $running) "true") -}}
{{- $renews = ne (first $running.spec.template.spec.containers).image (include "sandstore.image" .) -}}
{{- end -}}
{{- end -}}
{{- $renews -}}
{{- end -}}

{{- define "sandstore.service" -}}
{{ include "sandstore.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The DNS domain of the pods. */}}
{{- define "sandstore.podDomain" -}}
{{ include "sandstore.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/*
The founders, as --peers takes them: the first three masters, however many there are. Later pods join automatically, so
scaling restarts nothing. The list is shorter only while there are fewer masters. It must grow with them to three,
because a sole founder that lost its volume would start a second cluster.
*/}}
{{- define "sandstore.founders" -}}
{{- $masters := first (include "sandstore.sets" . | fromJson).sets -}}
{{- range $i := until (min 3 (int $masters.replicas) | int) -}}
{{- $pod := printf "%s-%d" $masters.name $i -}}
{{ if $i }},{{ end }}{{ $pod }}={{ $pod }}.{{ include "sandstore.podDomain" $ }}:8080
{{- end -}}
{{- end -}}

{{/* The founders' addresses. Unlike the client Service, they resolve while the pods are not ready. */}}
{{- define "sandstore.servers" -}}
{{ regexReplaceAll "[^,=]+=" (include "sandstore.founders" .) "" }}
{{- end -}}

{{/* Every name by which a client reaches the pod $(POD_NAME), for --http-hosts and the certificate. */}}
{{- define "sandstore.hosts" -}}
{{- $name := include "sandstore.name" . -}}
{{- $namespace := printf ".%s" .Release.Namespace -}}
{{- $hosts := list -}}
{{- range $host := list $name (printf "%s-headless" $name) (printf "$(POD_NAME).%s-headless" $name) -}}
{{- range list "" $namespace (printf "%s.svc" $namespace) (printf "%s.svc.%s" $namespace $.Values.clusterDomain) -}}
{{- $hosts = append $hosts (print $host .) -}}
{{- end -}}
{{- end -}}
{{- if .Values.ingress.enabled -}}
{{- $hosts = concat $hosts (values .Values.ingress.hosts | sortAlpha) -}}
{{- end -}}
{{- concat $hosts .Values.extraHosts | compact | uniq | join "," -}}
{{- end -}}

{{/* The ports that clients use, as JSON: {name: number}. */}}
{{- define "sandstore.ports" -}}
{{- $ports := dict "native" 8080 "console" 9400 -}}
{{- if .Values.s3.enabled }}{{ $_ := set $ports "s3" 9000 }}{{ end -}}
{{- if .Values.etcdApi.enabled }}{{ $_ := set $ports "etcd-api" 2379 }}{{ end -}}
{{- if .Values.search.enabled }}{{ $_ := set $ports "search" 9200 }}{{ end -}}
{{- toJson $ports -}}
{{- end -}}

{{/* off, optional or required. */}}
{{- define "sandstore.tls" -}}
{{ .Values.tls.enabled | ternary .Values.tls.mode "off" }}
{{- end -}}

{{- define "sandstore.scheme" -}}
{{ .Values.tls.enabled | ternary "https" "http" }}
{{- end -}}

{{- define "sandstore.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-credentials" (include "sandstore.name" .)) }}
{{- end -}}

{{- define "sandstore.caSecret" -}}
{{ coalesce .Values.tls.certificateSecret .Values.tls.existingSecret (printf "%s-ca" (include "sandstore.name" .)) }}
{{- end -}}

{{/* The key of that Secret that holds the CA's certificate. */}}
{{- define "sandstore.caKey" -}}
{{ .Values.tls.certificateSecret | empty | ternary "tls.crt" "ca.crt" }}
{{- end -}}

{{/* Empty without encryption. */}}
{{- define "sandstore.encryptionSecret" -}}
{{- if .Values.encryption.enabled -}}
{{ .Values.encryption.existingSecret | default (printf "%s-encryption" (include "sandstore.name" .)) }}
{{- end -}}
{{- end -}}

{{/* The Secrets that the nodes mount, separated by commas. */}}
{{- define "sandstore.secrets" -}}
{{- $ca := .Values.tls.enabled | ternary (include "sandstore.caSecret" .) "" -}}
{{ list (include "sandstore.authSecret" .) $ca (include "sandstore.encryptionSecret" .) | compact | join "," }}
{{- end -}}

{{/* What Kubernetes does not allow to change in a StatefulSet's claims. Takes one of "sandstore.sets". */}}
{{- define "sandstore.claimSettings" -}}
persistence.size={{ .persistence.size }},persistence.storageClass={{ .persistence.storageClass }}
{{- end -}}

{{- define "sandstore.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "sandstore.name" .)) }}
{{- end -}}

{{/* The argument of a backup command. Takes a list of backup.s3 or restore.s3, and the directory. */}}
{{- define "sandstore.backupAddress" -}}
{{ with first . }}s3://{{ .bucket }}{{ else }}/backups{{ end }}/{{ last . }}
{{- end -}}

{{/* A backup directory is either encrypted or not, so turning encryption on starts another. */}}
{{- define "sandstore.backupDirectory" -}}
{{- $suffix := .Values.encryption.enabled | ternary "-encrypted" "" -}}
{{ .Values.backup.directory | default (print (include "sandstore.name" .) $suffix) }}
{{- end -}}

{{/*
Non-empty if going from the Secret OLD to NEW changes KEY. Takes (list $ KEY OLD NEW OWN). NEW is generated unless OWN
is set. A Secret of the user's that does not exist yet cannot be compared.
*/}}
{{- define "sandstore.changesKey" -}}
{{- $values := list -}}
{{- range slice . 2 4 -}}
{{- $secret := lookup "v1" "Secret" (first $).Release.Namespace . -}}
{{- $values = append $values (dig "data" (index $ 1) "" $secret | b64dec | trim) -}}
{{- end -}}
{{- if and (first $values) (ne (first $values) (last $values)) (or (last $values) (not (last .))) }}true{{ end -}}
{{- end -}}
