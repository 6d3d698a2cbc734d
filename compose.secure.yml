# Over docker-compose.yml: TLS and tokens for clients, mutual TLS between nodes. docs/operate/deploy.md.
#
#   docker/make-secrets.sh secrets
#   docker compose -f docker-compose.yml -f compose.secure.yml up --build --detach --wait
x-settings: &settings
  LOGBOOM_SECURITY_ALLOW_INSECURE_LISTEN: 'false'
  # Their senders show no token, so they would need client certificates: docs/send/ingest.md.
  LOGBOOM_SYSLOG_ENABLED: 'false'
  LOGBOOM_LUMBERJACK_ENABLED: 'false'
  LOGBOOM_FLUENT_ENABLED: 'false'
  LOGBOOM_SECURITY_TOKENS_FILE: /secrets/tokens.yaml
  # The agent's token may only append, and its topic does not exist at first.
  LOGBOOM_NEW_TOPICS_RIGHT: append
  LOGBOOM_TLS_CERTIFICATE_FILE: /secrets/node.pem
  LOGBOOM_TLS_KEY_FILE: /secrets/node.key
  LOGBOOM_TLS_NODE_CA_FILE: /secrets/ca.pem
  LOGBOOM_CLUSTER_LINK_CERTIFICATE_FILE: /secrets/node.pem
  LOGBOOM_CLUSTER_LINK_KEY_FILE: /secrets/node.key
  LOGBOOM_CLUSTER_LINK_CA_FILE: /secrets/ca.pem

# Directories and not files, so that a renewed file is seen.
services:
  n1:
    environment: *settings
    volumes: ['${SECRETS:-./secrets}/n1:/secrets:ro']
  n2:
    environment: *settings
    volumes: ['${SECRETS:-./secrets}/n2:/secrets:ro']
  n3:
    environment: *settings
    volumes: ['${SECRETS:-./secrets}/n3:/secrets:ro']
  agent:
    environment:
      LOGBOOM_TLS_CA: /secrets/ca.pem
      LOGBOOM_TOKEN_FILE: /secrets/agent.token
    volumes: ['${SECRETS:-./secrets}/agent:/secrets:ro']
  client:
    environment:
      LOGBOOM_TLS_CA: /secrets/ca.pem
      LOGBOOM_TOKEN_FILE: /secrets/ops.token
    volumes: ['${SECRETS:-./secrets}/client:/secrets:ro']
