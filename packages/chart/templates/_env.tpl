{{- /* A value as text. Helm reads numbers as floats, which would print 1209600 as 1.2096e+06. */ -}}
{{- define "symbolon.text" -}}
{{- if and (kindIs "float64" .) (eq (floor .) .) }}{{ int64 . }}
{{- else if kindIs "slice" . }}{{ toJson . }}
{{- else }}{{ . }}
{{- end }}
{{- end }}

{{- /* The container's environment. A variable can refer only to earlier ones, so the chart's come first. */ -}}
{{- define "symbolon.env" -}}
{{- $nodes := include "symbolon.nodes" . }}
{{- $any := ternary "[::]" "0.0.0.0" (eq (toString .Values.ipv6) "true") }}
{{- $defaults := dict
  "SYMBOLON_DIR" "/var/lib/symbolon"
  "SYMBOLON_ISSUER" .Values.issuer
  "SYMBOLON_NODE__NAME" "$(POD_NAME)"
  "SYMBOLON_HTTP__LISTEN" (printf "%s:8443" $any)
  "SYMBOLON_HTTP__ADDRESS" (printf "https://$(POD_NAME).%s:8443" $nodes)
  "SYMBOLON_HEALTH__LISTEN" (printf "%s:8080" $any)
  "SYMBOLON_HTTP__DRAIN_S" .Values.drainSeconds
  "SYMBOLON_LINK__MODE" "required"
  "SYMBOLON_LINK__SECRET_FILE" "/var/run/secrets/symbolon-link/link.secret"
  "SYMBOLON_KUBERNETES__ACCOUNT" (printf "%s/%s" .Release.Namespace (include "symbolon.name" .))
  "SYMBOLON_JOIN" (printf "kubernetes:%s:8443" $nodes)
}}
{{- if .Values.tls.secretName }}
{{- $_ := set $defaults "SYMBOLON_TLS__CERT" "/var/run/secrets/symbolon-tls/tls.crt" }}
{{- $_ := set $defaults "SYMBOLON_TLS__KEY" "/var/run/secrets/symbolon-tls/tls.key" }}
{{- end }}
{{- if .Values.tls.caSecretName }}
{{- $_ := set $defaults "SYMBOLON_TLS__CA_DIR" "/var/run/secrets/symbolon-ca" }}
{{- end }}
{{- $overrides := .Values.env | default dict }}
{{- range $key, $value := $overrides }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := unset $defaults $key }}{{ end }}
{{- end }}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
{{- range $variables := list $defaults $overrides }}
{{- range $key, $value := $variables }}
{{- if kindIs "map" $value }}
- name: {{ $key | quote }}
  valueFrom: {{- required (printf "env.%s is a map, so it must contain valueFrom" $key) $value.valueFrom | toYaml | nindent 4 }}
{{- else if not (kindIs "invalid" $value) }}
- name: {{ $key | quote }}
  value: {{ include "symbolon.text" $value | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
