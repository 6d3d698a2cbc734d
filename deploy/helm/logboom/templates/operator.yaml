{{- if .Values.operator.enabled }}
{{- $name := printf "%s-operator" (include "logboom.name" .) }}
{{- $role := printf "%s-operator" (include "logboom.clusterWideName" .) }}
{{- $operator := .Values.operator }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "logboom.metadata" (list . "operator" "-operator") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels:
    {{- include "logboom.labels" (list . "operator") | nindent 4 }}
rules:
  - { apiGroups: [logboom.io], resources: [logpipelines], verbs: [list, watch] }
  - { apiGroups: [logboom.io], resources: [logpipelines/status], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels:
    {{- include "logboom.labels" (list . "operator") | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
{{- /* Kubernetes adds these to its own roles of the same names; admin includes edit, and edit includes view. */}}
{{- range $to, $verbs := dict "view" (list "get" "list" "watch") "edit" (list "create" "update" "patch" "delete" "deletecollection") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ printf "%s-%s" (include "logboom.clusterWideName" $) $to | quote }}
  labels:
    {{- include "logboom.labels" (list $ "operator") | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-{{ $to }}: "true"
rules:
  - { apiGroups: [logboom.io], resources: [logpipelines], verbs: {{ toJson $verbs }} }
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "logboom.metadata" (list . "operator" "-operator") | nindent 2 }}
spec:
  # One is enough: collection goes on without it. Two with different flags would undo each other's work.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "logboom.selector" (list . "operator") | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "logboom.selector" (list . "operator") | fromYaml) $operator.podLabels | toJson }}
      annotations: {{ toJson $operator.podAnnotations }}
    spec:
      {{- include "logboom.pod" (list . $operator) | nindent 6 }}
      serviceAccountName: {{ $name }}
      securityContext: {{ include "logboom.podSecurityContext" . }}
      containers:
        - name: operator
          {{- include "logboom.container" . | nindent 10 }}
          args:
            - operator
            - {{ printf "--group=%s" .Values.agent.group | quote }}
            {{- with .Values.agent.topic }}
            - {{ printf "--rest-topic=%s" . | quote }}
            {{- end }}
            - {{ printf "--retention-age=%s" $operator.retentionAge | quote }}
            - --max-per-namespace={{ $operator.maxPerNamespace }}
            - "--metrics=[::]:7401"
            - --json
          workingDir: /
          env:
            {{- include "logboom.clientEnv" . | nindent 12 }}
          ports:
            - { name: metrics, containerPort: 7401 }
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 30
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson $operator.resources }}
          volumeMounts:
            {{- include "logboom.clientMount" . | nindent 12 }}
      volumes:
        {{- include "logboom.clientVolume" (list . "operator") | nindent 8 }}
{{- end }}
