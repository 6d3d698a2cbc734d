{{/* The servers' settings, except the list of nodes: the list changes with the number of replicas, which must restart no pod. */}}
{{- define "logboom.serverSettings" -}}
{{- $defaults := include "logboom.serverDefaults" . | fromYaml -}}
{{- with include "logboom.sizing" . | fromYaml -}}
{{- $defaults = mustMergeOverwrite $defaults (dict "partitions" (int .partitions) "newTopics" (dict "maxShards" (int .maxShards))) -}}
{{- if .retentionForAll -}}
{{- $defaults = mustMergeOverwrite $defaults (dict "newTopics" (dict "retentionForAll" (eq .retentionForAll "auto" | ternary "auto" true))) -}}
{{- end -}}
{{- end -}}
{{- mustMergeOverwrite $defaults (deepCopy .Values.server.config) | toYaml -}}
{{- end -}}

{{/*
The partitions and shards that the chart has chosen, or nothing. Volumes open only with the number of partitions that they were made with, so
the chart chooses only when it sees that the cluster is new. `helm template` sees nothing: it gets no list at all, and not an empty one.
Only a new cluster gets `retentionForAll` too, because the users of an older one may count on hand-made topics that keep everything.
The chart cannot see a restore, or old volumes that have no claims yet. The servers can, so it chooses `auto`.
*/}}
{{- define "logboom.sizing" -}}
{{- $name := include "logboom.name" . -}}
{{- $sizing := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-sizing" $name) | dig "data" dict -}}
{{- if and (not $sizing) .Release.IsInstall -}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" -}}
{{- $isNew := not (empty $claims) -}}
{{- range $claims.items -}}
{{- $isNew = and $isNew (not (regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name)) -}}
{{- end -}}
{{- if $isNew -}}
{{- /* Each of ten times the nodes can lead a partition, up to the 64 nodes that a cluster may have. */ -}}
{{- $nodes := int .Values.server.replicas -}}
{{- $partitions := .Values.server.config.partitions | default (eq $nodes 1 | ternary 16 (eq $nodes 3 | ternary 32 64)) -}}
{{- $sizing = dict "partitions" (int $partitions) "maxShards" (min $partitions 256) "retentionForAll" "auto" -}}
{{- end -}}
{{- end -}}
{{- toYaml $sizing -}}
{{- end -}}

{{- define "logboom.serverDefaults" -}}
{{- if and .Values.snapshots.repository .Values.snapshots.existingClaim -}}
{{- fail "set snapshots.repository or snapshots.existingClaim, not both" -}}
{{- end -}}
# Below the volume's root, which may have lost+found.
dataDir: /var/lib/logboom/data
# All addresses, of IPv6 and of IPv4.
host: '::'
httpHost: '::'
api: { enabled: true }
otlp: { grpc: true }
kafka: { enabled: true }
postgres: { enabled: true }
cluster:
  autoJoin: true
{{- if .Values.secure }}
  linkCertificateFile: /etc/logboom/secrets/tls.crt
  linkKeyFile: /etc/logboom/secrets/tls.key
  linkCaFile: /etc/logboom/secrets/ca.crt
  linkServerName: {{ include "logboom.peersHost" . }}
tls:
  certificateFile: /etc/logboom/secrets/tls.crt
  keyFile: /etc/logboom/secrets/tls.key
  nodeCaFile: /etc/logboom/secrets/ca.crt
security:
  tokensFile: /etc/logboom/secrets/tokens.yaml
  allowInsecureListen: [http]
{{- else }}
security:
  allowInsecureListen: [grpc, http, links, api, kafka, postgres]
{{- end }}
{{- with .Values.snapshots.repository | default (.Values.snapshots.existingClaim | empty | ternary "" "/snapshots") }}
snapshots:
  repository: {{ quote . }}
{{- end }}
{{- with .Values.signIn }}
{{- if or .issuer .clientId .consoleUrls .existingSecret .existingCaSecret }}
{{- if not (and .issuer .clientId .consoleUrls $.Values.secure) }}
{{- fail "sign-in needs signIn.issuer, signIn.clientId and signIn.consoleUrls, and secure must be true" }}
{{- end }}
oidc:
  issuer: {{ quote .issuer }}
  clientId: {{ quote .clientId }}
  consoleUrls: {{ toJson .consoleUrls }}
{{- if .existingSecret }}
  clientSecretFile: /etc/logboom/secrets/oidc.secret
{{- end }}
{{- if .existingCaSecret }}
  caFile: /etc/logboom/secrets/oidc-ca.crt
{{- end }}
{{- end }}
{{- end }}
{{- $tiering := .Values.tiering | default dict }}
{{- if or $tiering.localAge $tiering.localBytes }}
{{- if not (or .Values.snapshots.repository .Values.snapshots.existingClaim) }}
{{- fail "tiering needs snapshots.repository or snapshots.existingClaim, which then has the only copy of old history" }}
{{- end }}
newTopics:
{{- with $tiering.localAge }}
  localAgeMs: {{ quote . }}
{{- end }}
{{- with $tiering.localBytes }}
  localBytes: {{ quote . }}
{{- end }}
{{- end }}
log:
  format: json
{{- if ne .Values.server.logs.claim "none" }}
  file: /var/log/logboom/{name}.log
{{- end }}
{{- if .Values.secure }}
  tokenFile: /etc/logboom/client/token
{{- end }}
{{- end -}}

{{- define "logboom.agentSettings" -}}
{{- $pipelines := .Values.agent.pipelines -}}
{{- /* Local pipelines come before central ones, so with the operator it is the operator that adds this one, as the last. */ -}}
{{- if and .Values.agent.topic (not .Values.operator.enabled) -}}
{{- $pipelines = append $pipelines (dict "name" "other-pods" "topic" .Values.agent.topic "containers" "all") -}}
{{- end -}}
{{- $containers := dict "hostRoot" "/host" "podLogDirectory" .Values.agent.podLogDirectory -}}
{{- $settings := dict "stateDir" "/state" "metrics" "[::]:7401" "log" (dict "format" "json") "containers" $containers -}}
{{- $settings = merge $settings (dict "group" .Values.agent.group "allowedPaths" .Values.agent.allowedPaths "pipelines" $pipelines) -}}
{{- mustMergeOverwrite $settings (deepCopy .Values.agent.config) | toYaml -}}
{{- end -}}
