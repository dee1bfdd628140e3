{{- $issuer := required "issuer is required: set it to the public URL, such as https://id.example.org" .Values.issuer }}
{{- $name := include "symbolon.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "symbolon.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "symbolon.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "symbolon.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 20 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "symbolon.selector" . | nindent 20 }}
      {{- end }}
      containers:
        - name: symbolon
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: SYMBOLON_DIR
              value: /var/lib/symbolon
            - name: SYMBOLON_ISSUER
              value: {{ $issuer | quote }}
            - name: SYMBOLON_NODE__NAME
              value: $(POD_NAME)
            - name: SYMBOLON_HTTP__LISTEN
              value: 0.0.0.0:8443
            - name: SYMBOLON_HTTP__ADDRESS
              value: https://$(POD_NAME).{{ include "symbolon.nodes" . }}:8443
            - name: SYMBOLON_HEALTH__LISTEN
              value: 0.0.0.0:8080
            - name: SYMBOLON_HTTP__DRAIN_S
              value: {{ .Values.drainSeconds | quote }}
            - name: SYMBOLON_LINK__MODE
              value: required
            - name: SYMBOLON_LINK__SECRET_FILE
              value: /var/run/secrets/symbolon-link/link.secret
            - name: SYMBOLON_KUBERNETES__ACCOUNT
              value: {{ .Release.Namespace }}/{{ $name }}
            - name: SYMBOLON_JOIN
              value: kubernetes:{{ include "symbolon.nodes" . }}:8443
            {{- if .Values.tls.secretName }}
            - name: SYMBOLON_TLS__CERT
              value: /var/run/secrets/symbolon-tls/tls.crt
            - name: SYMBOLON_TLS__KEY
              value: /var/run/secrets/symbolon-tls/tls.key
            {{- end }}
            {{- range $key, $value := .Values.env }}
            - name: {{ $key }}
              value: {{ $value | quote }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: https
              containerPort: 8443
            - name: health
              containerPort: 8080
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 10
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: state
              mountPath: /var/lib/symbolon
            - name: token
              mountPath: /var/run/secrets/symbolon
              readOnly: true
            - name: link
              mountPath: /var/run/secrets/symbolon-link
              readOnly: true
            {{- if .Values.tls.secretName }}
            - name: tls
              mountPath: /var/run/secrets/symbolon-tls
              readOnly: true
            {{- end }}
      volumes:
        - name: token
          projected:
            sources:
              - serviceAccountToken:
                  audience: symbolon
                  expirationSeconds: 600
                  path: token
        - name: link
          secret:
            secretName: {{ include "symbolon.link" . }}
            defaultMode: 0440
        {{- if .Values.tls.secretName }}
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName }}
            defaultMode: 0440
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "symbolon.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "symbolon.selector" . | nindent 6 }}
