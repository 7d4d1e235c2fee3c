{{- if .Values.podDisruptionBudget.enabled }}
{{- /* Masters and data nodes share one budget, because a search shard has votes on both. */}}
{{- $budgets := dict "" (list "node") }}
{{- if .Values.roles.enabled }}
{{- $budgets = dict "" (list "master" "data") "-coordination" (list "coordination") }}
{{- end }}
{{- range $suffix, $components := $budgets }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "sandstore.metadata" (list $ $suffix) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "sandstore.selector" $ | nindent 6 }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: {{ toJson $components }}}
{{- end }}
{{- end }}
