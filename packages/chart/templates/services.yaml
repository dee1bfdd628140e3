# The service for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "symbolon.name" . }}
  labels: {{- include "symbolon.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "symbolon.selector" . | nindent 4 }}
  ports:
    - name: https
      port: {{ .Values.service.port }}
      targetPort: https
---
# The headless service for peers. It gives each pod a DNS name that resolves before the pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "symbolon.name" . }}-nodes
  labels: {{- include "symbolon.labels" . | nindent 4 }}
    symbolon/for: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "symbolon.selector" . | nindent 4 }}
  ports:
    - name: https
      port: 8443
      targetPort: https
    - name: health
      port: 8080
      targetPort: health
