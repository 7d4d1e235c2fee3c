{{/*
What the nodes, the jobs and the test have in common. These templates take a dict:

  root              the chart's context
  tls               off, optional or required
  encryptionSecret  the Secret to mount as /etc/sandstore/encryption-key; optional
  claim             the volume claim to mount at /backups; optional
*/}}

{{- define "sandstore.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .root.Values.podSecurityContext | nindent 2 }}
{{- with .root.Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .root.Values.image.pullSecrets }}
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
- name: SANDSTORE_SERVERS
  value: {{ include "sandstore.servers" .root }}
- name: SANDSTORE_CLUSTER_KEY_FILE
  value: /etc/sandstore/cluster-key
- name: SANDSTORE_TLS
  value: {{ .tls | quote }}
{{- if ne .tls "off" }}
- name: SANDSTORE_TLS_CA
  value: /etc/sandstore/ca.crt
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
            - {key: tls.crt, path: ca.crt}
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
{{- with .claim }}
- name: backups
  persistentVolumeClaim:
    claimName: {{ . }}
{{- end }}
{{- end -}}

{{/*
The init container that issues the pod's certificate, and the only container that sees the CA's key. `subject` holds the
arguments of `sandstore cert`. Kubernetes may run it again on the same volume, hence --replace.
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
{{- end -}}

{{/* A container that runs `sandstore` with `step.args`. */}}
{{- define "sandstore.step" -}}
- name: {{ .step.name }}
  {{- include "sandstore.containerSettings" . | nindent 2 }}
  args:
    {{- toYaml .step.args | nindent 4 }}
  env:
    {{- include "sandstore.clientEnv" . | nindent 4 }}
  resources:
    {{- toYaml .root.Values.jobResources | nindent 4 }}
  volumeMounts:
    {{- include "sandstore.mounts" . | nindent 4 }}
{{- end -}}

{{- define "sandstore.jobLabels" -}}
{{- with .Values.podLabels }}
{{- toYaml . }}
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
{{- if or (ne .tls "off") (initial .steps) }}
initContainers:
  {{- if ne .tls "off" }}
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
  {{- include "sandstore.metadata" (list .root .suffix) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation{{ if not .keep }},hook-succeeded{{ end }}
spec:
  ttlSecondsAfterFinished: 86400
  {{- include "sandstore.jobSpec" . | nindent 2 }}
{{- end -}}
