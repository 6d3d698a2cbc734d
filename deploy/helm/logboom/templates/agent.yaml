{{- if .Values.agent.enabled }}
{{- $name := printf "%s-agent" (include "logboom.name" .) }}
{{- $agent := .Values.agent }}
{{- $settings := include "logboom.agentSettings" . }}
{{- /* Only root may read the pods' logs. It owns them, so it needs no capability. */}}
{{- $podContext := dict "runAsUser" 0 "runAsGroup" 0 "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if .Values.openShift }}
{{- $_ := set $podContext "seLinuxOptions" (dict "type" "spc_t") }}
{{- end }}
{{- $podContext = mustMergeOverwrite $podContext (deepCopy ($agent.podSecurityContext | default dict)) }}
{{- $container := mustMergeOverwrite (include "logboom.container" . | fromYaml) (dict "securityContext" (deepCopy ($agent.securityContext | default dict))) }}
{{- /* A pod may not have two mounts at one path, and extraVolumeMounts may have this one. */}}
{{- $linked := $agent.linkedLogDirectories | default list | uniq }}
{{- range $agent.extraVolumeMounts }}
{{- $linked = without $linked (clean .mountPath | trimPrefix "/host") }}
{{- end }}
{{- $hasJournal := $agent.mountJournal }}
{{- range (fromYaml $settings).pipelines }}
{{- if hasKey . "journald" }}
{{- $hasJournal = true }}
{{- end }}
{{- end }}
{{- /* The parent directories are mounted, because creating /var/log/journal would make a node's journal persistent. */}}
{{- $journal := dict }}
{{- if $hasJournal }}
{{- $journal = dict "/var/log" "Directory" "/run/log" "DirectoryOrCreate" "/etc/machine-id" "File" }}
{{- end }}
{{- range $agent.extraVolumeMounts }}
{{- $journal = omit $journal (clean .mountPath) (clean .mountPath | trimSuffix "/journal") }}
{{- end }}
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
{{- if .Values.openShift }}
---
apiVersion: security.openshift.io/v1
kind: SecurityContextConstraints
metadata:
  name: {{ printf "%s.%s" .Release.Namespace $name | quote }}
  labels:
    {{- include "logboom.labels" (list . "agent") | nindent 4 }}
users: [{{ printf "system:serviceaccount:%s:%s" .Release.Namespace $name | quote }}]
allowHostDirVolumePlugin: true
allowHostIPC: false
allowHostNetwork: false
allowHostPID: false
allowHostPorts: false
allowPrivilegedContainer: {{ dig "privileged" false $container.securityContext }}
allowPrivilegeEscalation: {{ $container.securityContext.allowPrivilegeEscalation }}
allowedCapabilities: {{ dig "capabilities" "add" list $container.securityContext | toJson }}
readOnlyRootFilesystem: {{ $container.securityContext.readOnlyRootFilesystem }}
runAsUser: { type: RunAsAny }
seLinuxContext: { type: RunAsAny }
fsGroup: { type: RunAsAny }
supplementalGroups: { type: RunAsAny }
seccompProfiles: [runtime/default]
volumes: [configMap, downwardAPI, emptyDir, hostPath, persistentVolumeClaim, projected, secret]
{{- end }}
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
      securityContext: {{ toJson $podContext }}
      containers:
        - name: agent
          {{- toYaml $container | nindent 10 }}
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
            {{- range $index, $directory := $linked }}
            - { name: linked-logs-{{ $index }}, mountPath: {{ printf "/host%s" $directory | quote }}, readOnly: true }
            {{- end }}
            {{- range $path, $_ := $journal }}
            - { name: journal{{ replace "/" "-" $path }}, mountPath: {{ $path }}, readOnly: true }
            {{- end }}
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
        {{- range $index, $directory := $linked }}
        - name: linked-logs-{{ $index }}
          hostPath: { path: {{ quote $directory }}, type: DirectoryOrCreate }
        {{- end }}
        {{- range $path, $type := $journal }}
        - name: journal{{ replace "/" "-" $path }}
          hostPath: { path: {{ $path }}, type: {{ $type }} }
        {{- end }}
        {{- include "logboom.clientVolume" (list . "agent") | nindent 8 }}
        {{- range $agent.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
