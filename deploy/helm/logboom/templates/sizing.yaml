{{- with include "logboom.sizing" . | fromYaml }}
# What the chart chose for this cluster when it was new.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "logboom.metadata" (list $ "server" "-sizing") | nindent 2 }}
  annotations:
    # The volumes outlive the release, and open only with this number of partitions.
    helm.sh/resource-policy: keep
    # Argo CD does not render this object, and must leave it to the pods all the same.
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  partitions: {{ quote .partitions }}
  maxShards: {{ quote .maxShards }}
  {{- if .retentionForAll }}
  retentionForAll: {{ quote .retentionForAll }}
  {{- end }}
{{- end }}
