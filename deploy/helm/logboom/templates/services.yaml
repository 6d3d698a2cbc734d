apiVersion: v1
kind: Service
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
  {{- with .Values.server.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.server.service.type }}
  selector:
    {{- include "logboom.selector" (list . "server") | nindent 4 }}
    # A scale-down sets it to false before it removes the pod's node.
    logboom.io/serves-clients: "true"
  ports:
    # A service mesh would take a port named grpc for one without TLS.
    - { name: grpc, port: 7400, targetPort: grpc, appProtocol: tcp }
    - { name: api, port: 7403, targetPort: api }
    - { name: kafka, port: 7404, targetPort: kafka }
    - { name: postgres, port: 7405, targetPort: postgres }
---
apiVersion: v1
kind: Service
metadata:
  {{- include "logboom.metadata" (list . "server" "-peers") | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "logboom.selector" (list . "server") | nindent 4 }}
  ports:
    - { name: grpc, port: 7400, targetPort: grpc, appProtocol: tcp }
    - { name: metrics, port: 7401, targetPort: metrics }
    - { name: peers, port: 7402, targetPort: peers }
    - { name: kafka, port: 7404, targetPort: kafka }
