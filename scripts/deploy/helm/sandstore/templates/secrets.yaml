{{- /*
Generated once, then read back from the cluster. Uninstalling keeps them, because the kept volumes, users' access keys
and backups are useless without them.
*/ -}}
{{- $name := include "sandstore.name" . }}
{{- if not .Values.auth.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (printf "%s-credentials" $name)).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sandstore.metadata" (list . "-credentials") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  cluster-key: {{ get $old "cluster-key" | default (randAlphaNum 64 | b64enc) | quote }}
  root-access-key: {{ get $old "root-access-key" | default (randAlphaNum 20 | upper | b64enc) | quote }}
  root-secret-key: {{ get $old "root-secret-key" | default (randAlphaNum 40 | b64enc) | quote }}
{{- end }}

{{- if and .Values.encryption.enabled (not .Values.encryption.existingSecret) }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (printf "%s-encryption" $name)).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sandstore.metadata" (list . "-encryption") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  encryption-key: {{ get $old "encryption-key" | default (randAlphaNum 64 | b64enc) | quote }}
{{- end }}

{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $ca := (lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name)).data }}
{{- if not $ca }}
{{- $new := genCA (printf "%s CA" $name) 3650 }}
{{- $ca = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "sandstore.metadata" (list . "-ca") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  tls.crt: {{ get $ca "tls.crt" | quote }}
  tls.key: {{ get $ca "tls.key" | quote }}
---
# For clients, which must not see the CA's key.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "sandstore.metadata" (list . "-ca") | nindent 2 }}
data:
  ca.crt: {{ get $ca "tls.crt" | b64dec | quote }}
{{- end }}
