{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "logboom.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (include "logboom.labels" (list . "monitoring") | fromYaml) $monitoring.labels | toJson }}
spec:
  selector:
    matchLabels: {{ omit (include "logboom.selector" (list . "any") | fromYaml) "app.kubernetes.io/component" | toJson }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        # A pod's address changes when it is made anew; a server's name does not.
        - { action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }
{{- end }}
{{- if $monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "logboom.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (include "logboom.labels" (list . "monitoring") | fromYaml) $monitoring.labels | toJson }}
spec:
  {{- .Files.Get "monitoring/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "logboom.metadata" (list . "monitoring" "-dashboard") | nindent 2 }}
    grafana_dashboard: "1"
data:
  logboom.json: {{ .Files.Get "monitoring/dashboard.json" | quote }}
{{- end }}
