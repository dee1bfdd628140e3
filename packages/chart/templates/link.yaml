{{- if not .Values.link.secretName }}
{{- $name := include "symbolon.link" . }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace $name }}
# The link secret that all pods share. It is kept across upgrades.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "symbolon.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
type: Opaque
data:
  link.secret: {{ if $kept }}{{ index $kept.data "link.secret" }}{{ else }}{{ randBytes 32 | b64enc }}{{ end }}
{{- end }}
