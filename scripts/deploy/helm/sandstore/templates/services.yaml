# The pods' own names. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "sandstore.metadata" (list . "-headless") | nindent 2 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sandstore.selector" . | nindent 4 }}
    sandstore/member: "true"
  ports:
    - {name: native, port: 8080, targetPort: native}
    - {name: console, port: 9400, targetPort: console}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sandstore.metadata" (list . "" .Values.service.annotations .Values.service.labels) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "sandstore.selector" . | nindent 4 }}
    app.kubernetes.io/component: {{ (last (include "sandstore.sets" . | fromJson).sets).component }}
  ports:
    {{- range $name, $port := include "sandstore.ports" . | fromJson }}
    - name: {{ $name }}
      port: {{ $port }}
      targetPort: {{ $name }}
      appProtocol: {{ eq $name "native" | ternary "tcp" (include "sandstore.scheme" $) }}
    {{- end }}
