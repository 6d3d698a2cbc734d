{{- /*
Runs before every upgrade and rollback, and does nothing unless the StatefulSet is about to shrink. The job asks for the
current size, because this template cannot: a rollback runs what was rendered for the older revision.
*/}}
{{- $name := include "logboom.name" . }}
{{- define "logboom.scaleDownMetadata" -}}
{{ include "logboom.metadata" (list (first .) "scale-down" "-scale-down") }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "logboom.scaleDownMetadata" (list . 0) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "logboom.scaleDownMetadata" (list . 0) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
  {{- /* A rule without names would be one for all claims. */}}
  {{- with untilStep (add1 .Values.server.replicas | int) 65 1 }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames:
      {{- range . }}
      - data-{{ $name }}-{{ . }}
      {{- end }}
    verbs: [delete]
  - apiGroups: [""]
    resources: [pods]
    resourceNames:
      {{- range . }}
      - {{ $name }}-{{ . }}
      {{- end }}
    verbs: [patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "logboom.scaleDownMetadata" (list . 0) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-scale-down }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-scale-down, namespace: {{ quote .Release.Namespace }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "logboom.scaleDownMetadata" (list . 1) | nindent 2 }}
spec:
  # The command retries what can be retried.
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "logboom.selector" (list . "scale-down") | nindent 8 }}
    spec:
      {{- include "logboom.pod" (list . .Values.server) | nindent 6 }}
      restartPolicy: Never
      serviceAccountName: {{ $name }}-scale-down
      securityContext: {{ include "logboom.podSecurityContext" . }}
      containers:
        - name: scale-down
          {{- include "logboom.container" . | nindent 10 }}
          args:
            - kubernetes
            - scale-down
            - --namespace={{ .Release.Namespace }}
            - --stateful-set={{ $name }}
            - --replicas={{ .Values.server.replicas }}
          workingDir: /
          env:
            {{- include "logboom.clientEnv" . | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            {{- include "logboom.clientMount" . | nindent 12 }}
      volumes:
        {{- /* Argo CD runs this before the first install too, when there are no Secrets yet. */}}
        {{- include "logboom.clientVolume" (list . "admin" "optional") | nindent 8 }}
