{{/* The pod template of a StatefulSet. Takes (dict "root" $ "set" SET), with SET from "sandstore.sets". */}}
{{- define "sandstore.nodePod" -}}
{{- $ := .root -}}
{{- $set := .set -}}
{{- $pod := dict "root" $ "tls" (include "sandstore.tls" $) -}}
{{- $_ := set $pod "encryptionSecret" (include "sandstore.encryptionSecret" $) -}}
{{- $issues := and $.Values.tls.enabled (not $.Values.tls.certificateSecret) -}}
{{- $_ := set $pod "renews" (and $issues (eq (include "sandstore.renews" $) "true")) -}}
{{- $serves := contains "coordination" $set.roles -}}
{{- $stores := ne $set.roles "coordination" -}}
{{- $scheme := include "sandstore.scheme" $ | upper -}}
metadata:
  labels:
    {{- with include "sandstore.userLabels" (list $ $.Values.podLabels) }}
    {{- . | nindent 4 }}
    {{- end }}
    {{- include "sandstore.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $set.component }}
    sandstore/member: "true"
  annotations:
    {{- with $.Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    kubectl.kubernetes.io/default-container: sandstore
spec:
  {{- include "sandstore.podSettings" $pod | nindent 2 }}
  terminationGracePeriodSeconds: {{ int $.Values.terminationGracePeriodSeconds }}
  {{- with pick $set "nodeSelector" "tolerations" "affinity" }}
  {{- range $key, $value := . }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  {{- end }}
  topologySpreadConstraints:
    {{- $spread := $.Values.spread }}
    {{- range $key, $rule := dict "kubernetes.io/hostname" $spread.nodes "topology.kubernetes.io/zone" $spread.zones }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: {{ $rule }}
      labelSelector:
        matchLabels:
          {{- include "sandstore.selector" $ | nindent 10 }}
          app.kubernetes.io/component: {{ $set.component }}
    {{- end }}
  {{- if or $issues $.Values.extraInitContainers }}
  initContainers:
    {{- if $issues }}
    {{- $subject := list "node" "--node-id=$(POD_NAME)" (printf "--hosts=%s" (include "sandstore.hosts" $)) }}
    {{- include "sandstore.issueCertificate" (merge (dict "subject" $subject) $pod) | nindent 4 }}
    {{- end }}
    {{- with $.Values.extraInitContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
  containers:
    - name: sandstore
      {{- include "sandstore.containerSettings" $pod | nindent 6 }}
      args:
        {{- include "sandstore.nodeArguments" . | nindent 8 }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        # Variables instead of flags, so that `sandstore doctor` and `sandstore cluster recover` see them too.
        - name: SANDSTORE_NODE_ID
          value: $(POD_NAME)
        - name: SANDSTORE_DATA_DIR
          value: /var/lib/sandstore/data
        - name: SANDSTORE_PEERS
          value: {{ include "sandstore.founders" $ }}
        {{- include "sandstore.clientEnv" $pod | nindent 8 }}
        - name: SANDSTORE_ROOT_ACCESS_KEY
          valueFrom: {secretKeyRef: {name: {{ include "sandstore.authSecret" $ }}, key: root-access-key}}
        {{- with $.Values.zoneLabel }}
        - name: SANDSTORE_ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
        {{- end }}
        {{- with $.Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $.Values.extraEnvFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        {{- range $name, $port := include "sandstore.ports" $ | fromJson }}
        {{- if or $serves (has $name (list "native" "console")) }}
        - {name: {{ $name }}, containerPort: {{ $port }}}
        {{- end }}
        {{- end }}
      startupProbe:
        httpGet: {path: /livez, port: console, scheme: {{ $scheme }}}
        periodSeconds: 1
        timeoutSeconds: 5
        failureThreshold: 900
      livenessProbe:
        httpGet: {path: /livez, port: console, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      # Four failures outlast an election, during which no node is ready.
      readinessProbe:
        httpGet: {path: "/readyz{{ if $stores }}?rollout{{ end }}", port: console, scheme: {{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 4
      lifecycle:
        preStop:
          {{- if $serves }}
          # Time for the Service to stop sending new connections.
          sleep: {seconds: 2}
          {{- else }}
          # Masters and data nodes are updated concurrently, but a shard has votes on both. So each waits until it may
          # be stopped, and the different delays keep one of each kind from asking at the same moment.
          exec:
            command:
              - /usr/local/bin/sandstore
              - health
              - --maintenance
              - --delay={{ eq $set.roles "master" | ternary "2s" "6s" }}
              - --wait={{ sub (int $.Values.terminationGracePeriodSeconds) 20 }}s
          {{- end }}
      resources:
        {{- toYaml $set.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/sandstore}
        {{- include "sandstore.mounts" $pod | nindent 8 }}
        {{- with $.Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with $.Values.extraContainers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
    {{- include "sandstore.volumes" $pod | nindent 4 }}
    {{- with $.Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{- define "sandstore.nodeArguments" -}}
{{- $ := .root -}}
{{- $host := printf "$(POD_NAME).%s" (include "sandstore.podDomain" $) -}}
{{- $flags := dict
  "cluster-id" (include "sandstore.name" $)
  "roles" .set.roles
  "advertise" (printf "%s:8080" $host)
  "rejoin-removed" true
  "http-hosts" (include "sandstore.hosts" $)
  "root-secret-key-file" "/etc/sandstore/root-secret-key" -}}
{{- if $.Values.encryption.enabled }}{{ $_ := set $flags "encryption" "on" }}{{ end -}}
{{- if contains "coordination" .set.roles -}}
{{- range $api, $port := omit (include "sandstore.ports" $ | fromJson) "native" "console" -}}
{{- $_ := set $flags (printf "%s-listen" $api) (printf ":%v" $port) -}}
{{- if ne $api "s3" }}{{ $_ := set $flags (printf "%s-advertise" $api) (printf "%s:%v" $host $port) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- range $flag, $value := .set.config -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $flags $flag $value }}{{ end -}}
{{- end -}}
- node
{{- range $flag, $value := $flags }}
- {{ printf "--%s=%s" $flag (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
{{- end }}
{{- end -}}
