{{- if .Values.agent.enabled }}
{{- $name := printf "%s-agent" (include "logboom.name" .) }}
{{- $agent := .Values.agent }}
{{- $settings := include "logboom.agentSettings" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "logboom.metadata" (list . "agent" "-agent") | nindent 2 }}
data:
  agent.yaml: |
    {{- $settings | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "logboom.metadata" (list . "agent" "-agent") | nindent 2 }}
---
{{ include "logboom.clusterRole" (list . "agent" "-agent" "pods" (list "list" "watch")) }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "logboom.metadata" (list . "agent" "-agent") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "logboom.selector" (list . "agent") | nindent 6 }}
  updateStrategy:
    # Two agents cannot share a state directory, so the old one stops first.
    rollingUpdate: { maxSurge: 0, maxUnavailable: 10% }
  template:
    metadata:
      labels: {{ merge (include "logboom.selector" (list . "agent") | fromYaml) $agent.podLabels | toJson }}
      annotations: {{ merge (dict "checksum/settings" (sha256sum $settings)) $agent.podAnnotations | toJson }}
    spec:
      {{- include "logboom.pod" (list . $agent) | nindent 6 }}
      serviceAccountName: {{ $name }}
      # Only root may read the pods' logs. It owns them, so it needs no capability.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: agent
          {{- include "logboom.container" . | nindent 10 }}
          args: [agent, --config=/etc/logboom/config/agent.yaml, --name=$(NODE_NAME)]
          # The image's own is closed to all but its user.
          workingDir: /
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            {{- include "logboom.clientEnv" . | nindent 12 }}
            {{- range $agent.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - { name: metrics, containerPort: 7401 }
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Not /readyz: one broken central pipeline would make all agents unready, and stop every upgrade.
          readinessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson $agent.resources }}
          volumeMounts:
            - { name: config, mountPath: /etc/logboom/config, readOnly: true }
            - { name: state, mountPath: /state }
            - { name: pod-logs, mountPath: {{ printf "/host%s" $agent.podLogDirectory | quote }}, readOnly: true }
            {{- include "logboom.clientMount" . | nindent 12 }}
            {{- range $agent.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        - name: state
          hostPath:
            path: {{ printf "%s/%s/%s" $agent.stateDirectory .Release.Namespace $name | quote }}
            type: DirectoryOrCreate
        - name: pod-logs
          hostPath: { path: {{ quote $agent.podLogDirectory }}, type: Directory }
        {{- include "logboom.clientVolume" (list . "agent") | nindent 8 }}
        {{- range $agent.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
