apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "symbolon.name" . }}
  labels: {{- include "symbolon.labels" . | nindent 4 }}
---
# Allows members to verify the service account token of a joining pod (TokenReview).
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ include "symbolon.name" . }}-token-review
  labels: {{- include "symbolon.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
  - kind: ServiceAccount
    name: {{ include "symbolon.name" . }}
    namespace: {{ .Release.Namespace }}
