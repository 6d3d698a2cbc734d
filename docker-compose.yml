# Three nodes that form a cluster, to try it out on one machine: docs/operate/deploy.md.
#
#   docker compose up --build --detach --wait
#   docker compose run --rm client status
#
# Not encrypted and open, like `npm start`: the network of this file is for the nodes and their clients alone, and their ports
# are published on the loopback of the host only. compose.secure.yml beside it adds TLS and tokens.
x-node: &node
  image: ${IMAGE:-logboom}
  build: .
  restart: unless-stopped
  # The agent selects by it.
  labels: { logboom.role: node }
  # A stop hands leaderships over, answers what is under way, and flushes.
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  healthcheck:
    # Whether it serves. The check of the image is whether a restart would help.
    test: [CMD, node, /opt/logboom/docker/health-check.cjs, /readyz]
    interval: 5s
    timeout: 5s
    retries: 2
    start_period: 5m

x-settings: &settings
  LOGBOOM_HOST: 0.0.0.0
  LOGBOOM_SECURITY_ALLOW_INSECURE_LISTEN: grpc,links,api,kafka,postgres,syslog,lumberjack,fluent
  # Kafka (7404), PostgreSQL (7405), syslog (7406), Lumberjack (7407) and Fluent Forward (7408) are reached from containers on this network.
  LOGBOOM_API_ENABLED: 'true'
  LOGBOOM_OTLP_GRPC: 'true'
  LOGBOOM_KAFKA_ENABLED: 'true'
  LOGBOOM_POSTGRES_ENABLED: 'true'
  LOGBOOM_SYSLOG_ENABLED: 'true'
  LOGBOOM_LUMBERJACK_ENABLED: 'true'
  LOGBOOM_FLUENT_ENABLED: 'true'
  LOGBOOM_ELASTICSEARCH_ENABLED: 'true'
  LOGBOOM_HEC_ENABLED: 'true'
  LOGBOOM_CLUSTER_NODES: 1@n1:7402,2@n2:7402,3@n3:7402
  # A volume that all nodes see. Or s3://bucket/prefix?region=..., with credentials: see docs/operate/deploy.md.
  LOGBOOM_SNAPSHOTS_REPOSITORY: /snapshots

services:
  n1:
    <<: *node
    hostname: n1
    environment: { <<: *settings, LOGBOOM_NODE_ID: 1, LOGBOOM_NODE_NAME: n1, LOGBOOM_ADVERTISED_ADDRESSES: 'n1:7400' }
    ports: ['127.0.0.1:${N1_PORT:-7400}:7400', '127.0.0.1:${N1_API_PORT:-7403}:7403']
    volumes: ['n1:/var/lib/logboom', 'snapshots:/snapshots']

  n2:
    <<: *node
    hostname: n2
    environment: { <<: *settings, LOGBOOM_NODE_ID: 2, LOGBOOM_NODE_NAME: n2, LOGBOOM_ADVERTISED_ADDRESSES: 'n2:7400' }
    ports: ['127.0.0.1:${N2_PORT:-7410}:7400', '127.0.0.1:${N2_API_PORT:-7413}:7403']
    volumes: ['n2:/var/lib/logboom', 'snapshots:/snapshots']

  n3:
    <<: *node
    hostname: n3
    environment: { <<: *settings, LOGBOOM_NODE_ID: 3, LOGBOOM_NODE_NAME: n3, LOGBOOM_ADVERTISED_ADDRESSES: 'n3:7400' }
    ports: ['127.0.0.1:${N3_PORT:-7420}:7400', '127.0.0.1:${N3_API_PORT:-7423}:7403']
    volumes: ['n3:/var/lib/logboom', 'snapshots:/snapshots']

  # Collects the nodes' own logs into the topic `cluster`. Whoever has Docker's socket is root on the host; to do without the
  # agent, start only n1, n2 and n3.
  agent:
    image: ${IMAGE:-logboom}
    build: .
    restart: unless-stopped
    # Docker's socket and logs belong to root.
    user: root
    working_dir: /
    read_only: true
    cap_drop: [ALL]
    cap_add: [DAC_READ_SEARCH]
    security_opt: ['no-new-privileges:true']
    environment:
      LOGBOOM_ADDRESS: n1:7400,n2:7400,n3:7400
    command: [agent, --config, /etc/logboom/agent.yaml]
    volumes:
      - ./docker/agent.yaml:/etc/logboom/agent.yaml:ro
      - ${DOCKER_SOCKET:-/var/run/docker.sock}:/run/engine.sock
      - ${DOCKER_DATA:-/var/lib/docker}/containers:/host${DOCKER_DATA:-/var/lib/docker}/containers:ro
      - agent:/state

  # The command line: `docker compose run --rm client COMMAND`. It depends on no node: running it starts none.
  client:
    image: ${IMAGE:-logboom}
    build: .
    profiles: [client]
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    healthcheck: { disable: true }
    environment:
      LOGBOOM_ADDRESS: n1:7400,n2:7400,n3:7400
    command: [status]

volumes:
  n1:
  n2:
  n3:
  snapshots:
  agent:
