{{- /* Rejects values that the API server would refuse with an obscure error, or that could split the cluster. */ -}}
{{- define "symbolon.validate" -}}
{{- $_ := required "issuer is required: set it to the public URL, such as https://id.example.org" .Values.issuer }}

{{- range $key := list "podManagementPolicy" "podSecurityContext" "securityContext" }}
{{- if not (hasKey $.Values $key) }}
{{- fail (printf "%s is required: if you passed --reuse-values, which ignores the chart's new defaults, pass --reset-then-reuse-values instead" $key) }}
{{- end }}
{{- end }}

{{- if and .Values.tls.secretName .Values.tls.caSecretName }}
{{- fail "tls.caSecretName has no effect with tls.secretName, which contains the pods' certificate: set only one of them" }}
{{- end }}

{{- $env := .Values.env | default dict }}
{{- if hasKey $env "POD_NAME" }}
{{- fail "env.POD_NAME cannot be set: the chart sets it to the pod's name" }}
{{- end }}
{{- range $key, $pattern := dict "SYMBOLON_NODE__NAME" "\\$\\(POD_NAME\\)$" "SYMBOLON_JOIN" "^kubernetes:" }}
{{- $value := index $env $key }}
{{- if not (or (kindIs "invalid" $value) (regexMatch $pattern (toString $value))) }}
{{- fail (printf "env.%s could let several pods each set up their own cluster: SYMBOLON_NODE__NAME must end with $(POD_NAME), and SYMBOLON_JOIN must start with kubernetes:" $key) }}
{{- end }}
{{- end }}

{{- $policy := toString .Values.podManagementPolicy }}
{{- if not (has $policy (list "Parallel" "OrderedReady")) }}
{{- fail (printf "podManagementPolicy is %q, but must be Parallel or OrderedReady" $policy) }}
{{- end }}
{{- $name := include "symbolon.name" . }}
{{- $current := dig "spec" "podManagementPolicy" $policy (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if ne $current $policy }}
{{- fail (printf "podManagementPolicy is %s on the existing StatefulSet, and Kubernetes cannot change it to %s in place. Run\n\n  kubectl -n %s delete statefulset %s --cascade=orphan\n\nwhich keeps the pods and their volumes, and repeat the upgrade. To keep the current policy instead, pass --set podManagementPolicy=%s" $current $policy .Release.Namespace $name $current) }}
{{- end }}
{{- end }}
