{{- range $set := (include "sandstore.sets" . | fromJson).sets }}
{{- $template := include "sandstore.nodePod" (dict "root" $ "set" $set) }}
{{- /* The next upgrade reads these, in checks.yaml and hooks.yaml. */}}
{{- $annotations := dict
  "sandstore/tls" (include "sandstore.tls" $)
  "sandstore/renews" (include "sandstore.renews" $)
  "sandstore/encryption" (toString $.Values.encryption.enabled)
  "sandstore/claim" (include "sandstore.claimSettings" $set)
  "sandstore/secrets" (include "sandstore.secrets" $)
  "sandstore/pod-checksum" (sha256sum $template) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "sandstore.metadata" (list $ $set.suffix $annotations) | nindent 2 }}
spec:
  replicas: {{ int $set.replicas }}
  serviceName: {{ include "sandstore.name" $ }}-headless
  # No founder is ready until all have started.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  persistentVolumeClaimRetentionPolicy:
    whenScaled: {{ $set.persistence.whenScaled }}
    whenDeleted: {{ $set.persistence.whenDeleted }}
  selector:
    matchLabels:
      {{- include "sandstore.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $set.component }}
  template:
    {{- $template | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $set.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $set.persistence.size }}
{{- end }}
