{{/* At most 40 characters: the longest suffix, and the hash that Kubernetes adds in a label, must fit into 63. */}}
{{- define "logboom.name" -}}
{{- $ofRelease := ternary .Release.Name (printf "%s-logboom" .Release.Name) (contains "logboom" .Release.Name) | replace "." "-" -}}
{{- $name := .Values.fullnameOverride | default $ofRelease -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) -}}
{{- fail (printf "objects cannot be named after %q: a name begins with a letter and has at most 40 characters. Set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* For objects without a namespace. Neither part can have a colon, so no two releases get the same name. */}}
{{- define "logboom.clusterWideName" -}}
{{ .Release.Namespace }}:{{ include "logboom.name" . }}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "logboom.selector" -}}
app.kubernetes.io/name: logboom
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "logboom.labels" -}}
{{ include "logboom.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end -}}

{{/* The name, namespace and labels of an object. Takes (list $ COMPONENT SUFFIX). */}}
{{- define "logboom.metadata" -}}
{{- $root := first . -}}
name: {{ include "logboom.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "logboom.labels" (initial .) | nindent 2 }}
{{- end -}}

{{/* What every container has. */}}
{{- define "logboom.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{/* What every pod has. Takes (list $ VALUES), the values of its component. */}}
{{- define "logboom.pod" -}}
enableServiceLinks: false
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick (last .) "priorityClassName" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "logboom.serviceHost" -}}
{{ include "logboom.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* Each server is POD.THIS. */}}
{{- define "logboom.peersHost" -}}
{{ include "logboom.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "logboom.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "logboom.name" .)) }}
{{- end -}}

{{/* A node's kubelet can read all of a Secret that one of its pods uses. So clients get the CA from one without a key, if there is one. */}}
{{- define "logboom.caSecret" -}}
{{- if .Values.tls.existingCaSecret -}}
{{ .Values.tls.existingCaSecret }}
{{- else if or .Values.tls.existingSecret .Values.tls.certManager.enabled -}}
{{ include "logboom.tlsSecret" . }}
{{- else -}}
{{ include "logboom.name" . }}-ca
{{- end -}}
{{- end -}}

{{/* The variables by which a `logboom` command finds the servers. It needs the volume "client" at /etc/logboom/client. */}}
{{- define "logboom.clientEnv" -}}
- name: LOGBOOM_ADDRESS
  value: {{ include "logboom.serviceHost" . }}:7400
{{- if .Values.secure }}
- name: LOGBOOM_TLS_CA
  value: /etc/logboom/client/ca.crt
- name: LOGBOOM_TOKEN_FILE
  value: /etc/logboom/client/token
{{- end }}
{{- end -}}

{{- define "logboom.clientMount" -}}
- name: client
  mountPath: /etc/logboom/client
  readOnly: true
{{- end -}}

{{/* Takes (list $ TOKEN): admin, agent or operator. With a third item, the pod starts even if the Secrets are missing. */}}
{{- define "logboom.clientVolume" -}}
{{- $root := first . -}}
{{- $isOptional := gt (len .) 2 -}}
- name: client
{{- if $root.Values.secure }}
  projected:
    sources:
      - secret:
          name: {{ include "logboom.caSecret" $root }}
          optional: {{ $isOptional }}
          items: [{ key: ca.crt, path: ca.crt }]
      - secret:
          name: {{ include "logboom.name" $root }}-{{ index . 1 }}
          optional: {{ $isOptional }}
          items: [{ key: token, path: token }]
{{- else }}
  emptyDir: {}
{{- end }}
{{- end -}}

{{/* Lets a service account use one kind of the core API in the whole cluster. Takes (list $ COMPONENT SUFFIX RESOURCE VERBS). */}}
{{- define "logboom.clusterRole" -}}
{{- $root := first . -}}
{{- $name := printf "%s%s" (include "logboom.clusterWideName" $root) (index . 2) | quote -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "logboom.labels" (slice . 0 2) | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [{{ index . 3 }}]
    verbs: {{ index . 4 | toJson }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "logboom.labels" (slice . 0 2) | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }} }
subjects:
  - kind: ServiceAccount
    name: {{ include "logboom.name" $root }}{{ index . 2 }}
    namespace: {{ quote $root.Release.Namespace }}
{{- end -}}

{{/* Takes (list VALUES ACCESS-MODE). */}}
{{- define "logboom.claim" -}}
accessModes: [{{ last . }}]
{{- with (first .).storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ (first .).size }}
{{- end -}}

{{/* The API server's credentials as a volume, for a pod in which only one container is to have them. */}}
{{- define "logboom.apiAccessVolume" -}}
- name: api-access
  projected:
    sources:
      - serviceAccountToken: { path: token }
      - configMap:
          name: kube-root-ca.crt
          items: [{ key: ca.crt, path: ca.crt }]
{{- end -}}

{{/* For all pods but the agents'. OpenShift gives each namespace its own range of ids, and refuses others. */}}
{{- define "logboom.podSecurityContext" -}}
{{- $context := .Values.server.podSecurityContext -}}
{{- if .Values.openShift -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- toJson $context -}}
{{- end -}}
