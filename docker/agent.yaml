# The agent of docker-compose.yml: docs/send/agent-containers.md.
name: compose
stateDir: /state
# Where the image's health check asks.
metrics: 127.0.0.1:7401
containers:
  dockerSocket: /run/engine.sock
  hostRoot: /host
pipelines:
  - name: nodes
    topic: cluster
    containers:
      include:
        labels: { logboom.role: node }
    parser: json
