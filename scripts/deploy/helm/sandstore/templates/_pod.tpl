{{/*
What the nodes, the jobs and the test have in common. These templates take a dict:

  root              the chart's context
  tls               off, optional or required
  encryptionSecret  the Secret to mount as /etc/sandstore/encryption-key; optional
  claim             the volume claim to mount at /backups; optional
  s3                backup.s3 or restore.s3, for the steps of a job; optional
  renews            whether a sidecar renews the certificate; optional
  early             whether the pod may run before the release's objects exist; optional
*/}}

{{- define "sandstore.podSettings" -}}
{{- $account := .root.Values.serviceAccount | default dict -}}
automountServiceAccountToken: {{ $account.automount | default false }}
{{- if not (and .early $account.create) }}
{{- with include "sandstore.serviceAccount" .root }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- end }}
enableServiceLinks: false
securityContext:
  {{- toYaml .root.Values.podSecurityContext | nindent 2 }}
{{- with .root.Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- $secrets := list }}
{{- range list .root.Values.image.pullSecrets .root.Values.imagePullSecrets (.root.Values.global).imagePullSecrets }}
{{- range . }}
{{- if kindIs "map" . }}{{ $secrets = append $secrets .name }}{{ else }}{{ $secrets = append $secrets . }}{{ end }}
{{- end }}
{{- end }}
{{- with uniq $secrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "sandstore.containerSettings" -}}
image: {{ include "sandstore.image" .root | quote }}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .root.Values.securityContext | nindent 2 }}
{{- end -}}

{{/* With these variables, `sandstore` commands in the container reach the cluster as root. */}}
{{- define "sandstore.clientEnv" -}}
{{- /* The default, /var/tmp, is read-only, and a backup would keep its temporary files in memory. */ -}}
- name: TMPDIR
  value: /tmp
- name: SANDSTORE_SERVERS
  value: {{ include "sandstore.servers" .root }}
- name: SANDSTORE_CLUSTER_KEY_FILE
  value: /etc/sandstore/cluster-key
- name: SANDSTORE_TLS
  value: {{ .tls | quote }}
{{- if ne .tls "off" }}
- name: SANDSTORE_TLS_CA
  value: {{ .renews | empty | ternary "/etc/sandstore" "/run/tls" }}/ca.crt
- name: SANDSTORE_TLS_CERT
  value: /run/tls/pod.crt
- name: SANDSTORE_TLS_KEY
  value: /run/tls/pod.key
{{- end }}
{{- if .encryptionSecret }}
- name: SANDSTORE_ENCRYPTION_KEY_FILE
  value: /etc/sandstore/encryption-key
{{- if .root.Values.encryption.formerSecret }}
- name: SANDSTORE_ENCRYPTION_FORMER_KEY_FILE
  value: /etc/sandstore/former-encryption-key
{{- end }}
{{- end }}
{{- end -}}

{{- define "sandstore.mounts" -}}
- {name: secrets, mountPath: /etc/sandstore, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- if ne .tls "off" }}
- {name: tls, mountPath: /run/tls, readOnly: true}
{{- end }}
{{- if .claim }}
- {name: backups, mountPath: /backups}
{{- end }}
{{- end -}}

{{- define "sandstore.volumes" -}}
- name: tmp
  emptyDir: {}
- name: secrets
  projected:
    defaultMode: 288  # 0440
    sources:
      - secret:
          name: {{ include "sandstore.authSecret" .root }}
          items:
            - {key: cluster-key, path: cluster-key}
            - {key: root-secret-key, path: root-secret-key}
      {{- with .encryptionSecret }}
      - secret:
          name: {{ . }}
          items:
            - {key: encryption-key, path: encryption-key}
      {{- with $.root.Values.encryption.formerSecret }}
      - secret:
          name: {{ . }}
          items:
            - {key: encryption-key, path: former-encryption-key}
      {{- end }}
      {{- end }}
{{- if ne .tls "off" }}
      - secret:
          name: {{ include "sandstore.caSecret" .root }}
          items:
            - {key: {{ include "sandstore.caKey" .root }}, path: ca.crt}
{{- with .root.Values.tls.certificateSecret }}
- name: tls
  secret:
    secretName: {{ . }}
    defaultMode: 288
    items:
      - {key: tls.crt, path: pod.crt}
      - {key: tls.key, path: pod.key}
{{- else }}
- name: ca
  secret:
    secretName: {{ include "sandstore.caSecret" .root }}
    defaultMode: 288
    items:
      - {key: tls.crt, path: ca.crt}
      - {key: tls.key, path: ca.key}
- name: tls
  emptyDir: {medium: Memory, sizeLimit: 1Mi}
{{- end }}
{{- end }}
{{- with .claim }}
- name: backups
  persistentVolumeClaim:
    claimName: {{ . }}
{{- end }}
{{- end -}}

{{/*
The init container that issues the pod's certificate, and the sidecar that renews it. No other container sees the CA's
key. `subject` holds the arguments of `sandstore cert`. Kubernetes may run it again on the same volume, hence --replace.
*/}}
{{- define "sandstore.issueCertificate" -}}
- name: certificate
  {{- include "sandstore.containerSettings" . | nindent 2 }}
  args:
    - cert
    {{- toYaml .subject | nindent 4 }}
    - --dir=/run/ca
    - --out=/run/tls/pod
    - --days={{ int .root.Values.tls.days }}
    - --replace
  env:
    - name: POD_NAME
      valueFrom: {fieldRef: {fieldPath: metadata.name}}
  resources:
    {{- toYaml .root.Values.jobResources | nindent 4 }}
  volumeMounts:
    - {name: ca, mountPath: /run/ca, readOnly: true}
    - {name: tls, mountPath: /run/tls}
{{- if .renews }}
- name: renewal
  {{- include "sandstore.containerSettings" . | nindent 2 }}
  restartPolicy: Always
  args:
    - cert
    - watch
    - /run/tls/pod.crt
    - --dir=/run/ca
    - --ca-out=/run/tls/ca.crt
    - --days={{ int .root.Values.tls.days }}
    - --overlap={{ .root.Values.tls.overlap | default "10m" }}
  # The node needs this file.
  startupProbe:
    exec:
      command: [/usr/local/bin/sandstore, cert, show, /run/tls/ca.crt]
    periodSeconds: 1
    timeoutSeconds: 10
    failureThreshold: 60
  resources:
    {{- toYaml .root.Values.jobResources | nindent 4 }}
  volumeMounts:
    - {name: ca, mountPath: /run/ca, readOnly: true}
    - {name: tls, mountPath: /run/tls}
{{- end }}
{{- end -}}

{{/* A container that runs `sandstore` with `step.args`, and with `step.env` if that is set. */}}
{{- define "sandstore.step" -}}
- name: {{ .step.name }}
  {{- include "sandstore.containerSettings" . | nindent 2 }}
  args:
    {{- toYaml .step.args | nindent 4 }}
  env:
    {{- include "sandstore.clientEnv" . | nindent 4 }}
    {{- with .step.env }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .s3 }}
    - {name: AWS_ENDPOINT_URL_S3, value: {{ quote .endpoint }}}
    {{- with .region }}
    - {name: AWS_REGION, value: {{ quote . }}}
    {{- end }}
  {{- with .existingSecret }}
  envFrom:
    - secretRef: {name: {{ quote . }}}
  {{- end }}
  {{- end }}
  resources:
    {{- toYaml .root.Values.jobResources | nindent 4 }}
  volumeMounts:
    {{- include "sandstore.mounts" . | nindent 4 }}
{{- end -}}

{{- define "sandstore.jobLabels" -}}
{{- with include "sandstore.userLabels" (list . .Values.podLabels) }}
{{- . }}
{{ end }}
{{- include "sandstore.selector" . }}
app.kubernetes.io/component: job
{{- end -}}

{{/* The spec of a pod that runs `steps`, a list of {name, args}, one after the other. */}}
{{- define "sandstore.jobPod" -}}
{{ include "sandstore.podSettings" . }}
restartPolicy: Never
nodeSelector: {{ toJson .root.Values.nodeSelector }}
tolerations: {{ toJson .root.Values.tolerations }}
{{- $issues := and (ne .tls "off") (not .root.Values.tls.certificateSecret) }}
{{- if or $issues (initial .steps) }}
initContainers:
  {{- if $issues }}
  {{- include "sandstore.issueCertificate" (merge (dict "subject" (list "client" "--name=root")) .) | nindent 2 }}
  {{- end }}
  {{- range initial .steps }}
  {{- include "sandstore.step" (merge (dict "step" .) $) | nindent 2 }}
  {{- end }}
{{- end }}
containers:
  {{- include "sandstore.step" (merge (dict "step" (last .steps)) .) | nindent 2 }}
volumes:
  {{- include "sandstore.volumes" . | nindent 2 }}
{{- end -}}

{{/* The spec of a Job that runs `steps`, and starts again up to `retries` times. */}}
{{- define "sandstore.jobSpec" -}}
backoffLimit: {{ .retries }}
template:
  metadata:
    labels:
      {{- include "sandstore.jobLabels" .root | nindent 6 }}
  spec:
    {{- include "sandstore.jobPod" . | nindent 4 }}
{{- end -}}

{{/* A Job named with `suffix` that Helm runs at `hook`. One that failed stays for its log until the next run. */}}
{{- define "sandstore.hook" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- $policy := .keep | empty | ternary "before-hook-creation,hook-succeeded" "before-hook-creation" }}
  {{- $annotations := dict "helm.sh/hook" .hook "helm.sh/hook-delete-policy" $policy }}
  {{- include "sandstore.metadata" (list .root .suffix $annotations) | nindent 2 }}
spec:
  ttlSecondsAfterFinished: 86400
  {{- include "sandstore.jobSpec" (merge (dict "early" (hasPrefix "pre-" .hook)) .) | nindent 2 }}
{{- end -}}
