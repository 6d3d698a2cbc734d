{{- $name := include "logboom.name" . }}
{{- $server := .Values.server }}
{{- $settings := include "logboom.serverSettings" . }}
{{- $asksZone := and $server.zones.fromNodes (not $server.config.zone) }}
{{- /* A server would refuse to start with less. Helm cannot compare quantities. */}}
{{- with dig "limits" "memory" "" $server.resources }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- $factor := get (dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824) $unit }}
{{- if and $factor (lt (mulf (trimSuffix $unit (toString .)) $factor) 503316480.0) }}
{{- fail (printf "server.resources.limits.memory must be at least 480Mi, not %v" .) }}
{{- end }}
{{- end }}
{{- /* At most 7 nodes form the cluster, because all of them vote in the metadata's group. Further ones join. */}}
{{- $nodes := list }}
{{- range $id := untilStep 1 (min $server.replicas 7 | add1 | int) 1 }}
{{- $nodes = append $nodes (printf "%d@%s-%d.%s:7402" $id $name $id (include "logboom.peersHost" $)) }}
{{- end }}
{{- /* The API server would refuse other claims too, but only after the hook has drained nodes and the other objects have changed. */}}
{{- $claims := list (printf "data: %s %s" $server.data.size $server.data.storageClass | trim) }}
{{- if eq $server.logs.claim "perPod" }}
{{- $claims = append $claims (printf "logs: %s %s" $server.logs.size $server.logs.storageClass | trim) }}
{{- end }}
{{- $claims = join ", " $claims }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "logboom.io/claims" $claims }}
{{- if ne $installed $claims }}
{{- fail (printf "an upgrade cannot change each pod's claims from (%s) to (%s). Keep the values of server.data and server.logs, or first run: kubectl -n %s delete statefulset %s --cascade=orphan" $installed $claims .Release.Namespace $name) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
data:
  server.yaml: |
    {{- mustMergeOverwrite (fromYaml $settings) (dict "cluster" (dict "nodes" $nodes)) | toYaml | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
  {{- with $server.serviceAccountAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- if $asksZone }}
---
{{ include "logboom.clusterRole" (list . "server" "" "nodes" (list "get")) }}
{{- end }}
{{- if and (eq $server.logs.claim "shared") (not $server.logs.existingClaim) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "logboom.metadata" (list . "server" "-logs") | nindent 2 }}
  annotations:
    # Like the claims of the StatefulSet, it outlives the release.
    helm.sh/resource-policy: keep
spec:
  {{- include "logboom.claim" (list $server.logs "ReadWriteMany") | nindent 2 }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "logboom.selector" (list . "server") | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
  annotations:
    logboom.io/claims: {{ quote $claims }}
spec:
  replicas: {{ $server.replicas }}
  # A pod's number is its node id.
  ordinals: { start: 1 }
  serviceName: {{ $name }}-peers
  # No node is ready before a majority runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "logboom.selector" (list . "server") | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "logboom.selector" (list . "server") | fromYaml) (dict "logboom.io/serves-clients" "true") $server.podLabels | toJson }}
      annotations: {{ merge (dict "checksum/settings" (sha256sum $settings) "kubectl.kubernetes.io/default-container" "server") $server.podAnnotations | toJson }}
    spec:
      {{- include "logboom.pod" (list . $server) | nindent 6 }}
      serviceAccountName: {{ $name }}
      securityContext: {{ include "logboom.podSecurityContext" . }}
      terminationGracePeriodSeconds: 70
      topologySpreadConstraints:
        - topologyKey: {{ $server.zones.label | quote }}
          maxSkew: 1
          whenUnsatisfiable: {{ eq $server.spread "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- include "logboom.selector" (list . "server") | nindent 14 }}
      {{- $otherServers := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "logboom.selector" (list . "server") | fromYaml)) }}
      affinity:
        podAntiAffinity:
          {{- if eq $server.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $otherServers }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{ toJson $otherServers }}
          {{- end }}
      {{- if $asksZone }}
      initContainers:
        - name: zone
          {{- include "logboom.container" . | nindent 10 }}
          args:
            - kubernetes
            - zone
            - --node=$(NODE_NAME)
            - --label={{ $server.zones.label }}
            - --from=/etc/logboom/shared/server.yaml
            - --to=/etc/logboom/config/server.yaml
          # The image's own is closed to all but its user.
          workingDir: /
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
          resources: {{ toJson $server.resources }}
          volumeMounts:
            - { name: shared-config, mountPath: /etc/logboom/shared, readOnly: true }
            - { name: config, mountPath: /etc/logboom/config }
            - { name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      {{- end }}
      containers:
        - name: server
          {{- include "logboom.container" . | nindent 10 }}
          args: [server]
          env:
            - name: LOGBOOM_CONFIG
              value: /etc/logboom/config/server.yaml
            - name: LOGBOOM_NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: LOGBOOM_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: LOGBOOM_ADVERTISED_ADDRESSES
              value: $(LOGBOOM_NODE_NAME).{{ include "logboom.peersHost" . }}:7400
            {{- if dig "limits" "memory" "" $server.resources }}
            - name: LOGBOOM_MEMORY_BYTES
              valueFrom: { resourceFieldRef: { resource: limits.memory, divisor: "1" } }
            {{- end }}
            {{- /* These are not in the ConfigMap, which a pod of 0.3.0 that restarts during the upgrade would then refuse. */}}
            {{- range list "elasticsearch" "hec" }}
            {{- if not (hasKey (get $server.config . | default dict) "enabled") }}
            - { name: LOGBOOM_{{ upper . }}_ENABLED, value: "true" }
            {{- end }}
            {{- end }}
            {{- /* The kubelet finds the chart's choice also where `lookup` does not. A variable would override the user's setting. */}}
            {{- if not $server.config.partitions }}
            - name: LOGBOOM_PARTITIONS
              valueFrom: { configMapKeyRef: { name: {{ $name }}-sizing, key: partitions, optional: true } }
            {{- end }}
            {{- if not (or (hasKey ($server.config.newTopics | default dict) "maxShards") (hasKey $server.config "newTopics.maxShards")) }}
            - name: LOGBOOM_NEW_TOPICS_MAX_SHARDS
              valueFrom: { configMapKeyRef: { name: {{ $name }}-sizing, key: maxShards, optional: true } }
            {{- end }}
            {{- if not (or (hasKey ($server.config.newTopics | default dict) "retentionForAll") (hasKey $server.config "newTopics.retentionForAll")) }}
            - name: LOGBOOM_NEW_TOPICS_RETENTION_FOR_ALL
              valueFrom: { configMapKeyRef: { name: {{ $name }}-sizing, key: retentionForAll, optional: true } }
            {{- end }}
            # For `kubectl exec`, also while no pod is ready and the Service leads nowhere.
            - name: LOGBOOM_ADDRESS
              value: localhost:7400
            {{- range include "logboom.clientEnv" . | fromYamlArray | rest | concat $server.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.snapshots.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: metrics, containerPort: 7401 }
            - { name: peers, containerPort: 7402 }
            - { name: api, containerPort: 7403 }
            - { name: kafka, containerPort: 7404 }
            - { name: postgres, containerPort: 7405 }
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # An election is over before three probes have failed.
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
            successThreshold: 2
          lifecycle:
            # The Service sends new connections here until every node's proxy has heard that the pod goes.
            preStop:
              sleep: { seconds: 5 }
          resources: {{ toJson $server.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/logboom }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/logboom/config, readOnly: true }
            {{- include "logboom.clientMount" . | nindent 12 }}
            {{- if .Values.secure }}
            - { name: secrets, mountPath: /etc/logboom/secrets, readOnly: true }
            {{- end }}
            {{- if ne $server.logs.claim "none" }}
            - { name: logs, mountPath: /var/log/logboom }
            {{- end }}
            {{- if .Values.snapshots.existingClaim }}
            - { name: snapshots, mountPath: /snapshots }
            {{- end }}
            {{- if (.Values.alerts).existingSecret }}
            - { name: alert-secrets, mountPath: /etc/logboom/alerts, readOnly: true }
            {{- end }}
            {{- range $server.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: {{ $asksZone | ternary "shared-config" "config" }}
          configMap: { name: {{ $name }} }
        {{- if $asksZone }}
        - { name: config, emptyDir: {} }
        {{- include "logboom.apiAccessVolume" . | nindent 8 }}
        {{- end }}
        {{- include "logboom.clientVolume" (list . "admin") | nindent 8 }}
        {{- if .Values.secure }}
        - name: secrets
          projected:
            sources:
              - secret:
                  name: {{ include "logboom.tlsSecret" . }}
                  items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }, { key: ca.crt, path: ca.crt }]
              - secret:
                  name: {{ .Values.tokens.existingSecret | default (printf "%s-tokens" $name) }}
                  items: [{ key: tokens.yaml, path: tokens.yaml }]
              {{- with (.Values.signIn).existingSecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{ key: client-secret, path: oidc.secret }]
              {{- end }}
              {{- with (.Values.signIn).existingCaSecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{ key: ca.crt, path: oidc-ca.crt }]
              {{- end }}
        {{- end }}
        {{- if eq $server.logs.claim "shared" }}
        - name: logs
          persistentVolumeClaim: { claimName: {{ $server.logs.existingClaim | default (printf "%s-logs" $name) | quote }} }
        {{- end }}
        {{- with .Values.snapshots.existingClaim }}
        - name: snapshots
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- with (.Values.alerts).existingSecret }}
        - name: alert-secrets
          secret: { secretName: {{ quote . }} }
        {{- end }}
        {{- range $server.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  # These cannot be changed, so they have no label with a version.
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        {{- include "logboom.claim" (list $server.data "ReadWriteOnce") | nindent 8 }}
    {{- if eq $server.logs.claim "perPod" }}
    - metadata: { name: logs }
      spec:
        {{- include "logboom.claim" (list $server.logs "ReadWriteOnce") | nindent 8 }}
    {{- end }}
