{{/*
The prefix of all names, and the cluster's ID. A StatefulSet's name may have 52 characters, and the longest suffix is
"-coordination". A hash keeps two releases apart if their names had to be shortened or rewritten.
*/}}
{{- define "sandstore.name" -}}
{{- $name := contains "sandstore" .Release.Name | ternary .Release.Name (printf "%s-sandstore" .Release.Name) -}}
{{- if or (gt (len $name) 39) (not (regexMatch "^[a-z][-a-z0-9]*$" $name)) -}}
{{- $stem := regexReplaceAll "^([0-9])" $name "s${1}" | replace "." "-" | trunc 32 | trimSuffix "-" -}}
{{- $name = printf "%s-%s" $stem (sha256sum .Release.Name | trunc 6) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end -}}

{{- define "sandstore.image" -}}
{{- $tag := .Values.image.tag -}}
{{ .Values.image.repository }}:{{ kindIs "string" $tag | ternary $tag (int64 $tag) }}
{{- end -}}

{{- define "sandstore.selector" -}}
app.kubernetes.io/name: sandstore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "sandstore.labels" -}}
{{ include "sandstore.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* An object's name, namespace and labels. Takes (list $ SUFFIX). */}}
{{- define "sandstore.metadata" -}}
{{- $ := first . -}}
name: {{ include "sandstore.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "sandstore.labels" $ | nindent 2 }}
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
{{ .Values.tls.existingSecret | default (printf "%s-ca" (include "sandstore.name" .)) }}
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

{{/* A backup directory is either encrypted or not, so turning encryption on starts another. */}}
{{- define "sandstore.backupDirectory" -}}
{{- $suffix := .Values.encryption.enabled | ternary "-encrypted" "" -}}
{{ .Values.backup.directory | default (print (include "sandstore.name" .) $suffix) }}
{{- end -}}
