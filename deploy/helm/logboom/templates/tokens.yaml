{{- if and .Values.secure .Values.tokens.existingSecret .Values.tokens.extra }}
{{- fail "tokens.extra cannot be added to tokens.existingSecret: put the entries into that Secret's tokens.yaml" }}
{{- end }}
{{- if and .Values.secure (not .Values.tokens.existingSecret) }}
{{- $rights := dict "admin" (dict "grants" (list (dict "streams" "*" "rights" (list "append" "read" "admin"))) "cluster" (list "admin" "pipelines")) }}
{{- if or .Values.tokens.adminManagesAccess (.Values.signIn).issuer }}
{{- $_ := set $rights.admin "cluster" (append $rights.admin.cluster "access") }}
{{- end }}
{{- $ofPods := list .Values.agent.topic (.Values.operator.enabled | ternary "k8s.*" "") | compact }}
{{- if .Values.agent.enabled }}
{{- $topics := concat .Values.agent.allowedTopics $ofPods (list "logboom.losses" "logboom.agents") }}
{{- range (include "logboom.agentSettings" . | fromYaml).pipelines }}
{{- $topics = append $topics .topic }}
{{- end }}
{{- $topics = $topics | compact | uniq }}
{{- $_ := set $rights "agent" (dict "grants" (list (dict "streams" $topics "rights" (list "append"))) "agentGroups" (list .Values.agent.group)) }}
{{- end }}
{{- if .Values.operator.enabled }}
{{- $_ := set $rights "operator" (dict "grants" (list (dict "streams" $ofPods "rights" (list "admin"))) "cluster" (list "pipelines")) }}
{{- end }}
{{- $entries := list }}
{{- range $name, $entry := $rights }}
{{- $stored := lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s" (include "logboom.name" $) $name) }}
{{- /* 43 letters and digits are 256 bits. */}}
{{- $token := dig "data" "token" "" $stored | b64dec | trim | default (randAlphaNum 43) }}
{{- $entries = append $entries (merge (dict "name" $name "sha256" (sha256sum $token)) $entry) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "logboom.metadata" (list $ "server" (printf "-%s" $name)) | nindent 2 }}
data:
  token: {{ b64enc $token | quote }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "logboom.metadata" (list $ "server" "-tokens") | nindent 2 }}
data:
  tokens.yaml: {{ dict "version" 1 "tokens" (concat $entries .Values.tokens.extra) | toYaml | b64enc | quote }}
{{- end }}
