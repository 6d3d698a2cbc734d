# docs/operate/kubernetes.md explains these values. values.schema.json refuses those that are unknown or malformed.

image:
  # No image is published. Build the Dockerfile, and push it to a registry of yours.
  repository: logboom
  # Empty: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

# The start of every object's name. Empty: the release's name, followed by -logboom unless it has that word.
fullnameOverride: ''
clusterDomain: cluster.local

# true leaves the servers' user ids to OpenShift, and gives the agents SecurityContextConstraints and the SELinux type spc_t.
openShift: false

# false turns off TLS and tokens: whoever reaches a pod can then read, change and delete everything.
secure: true

# Without existingSecret and certManager, the chart makes a CA and a certificate, and keeps them over upgrades.
tls:
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ''
  # A Secret with only ca.crt, for the agents and the operator. Empty: they get ca.crt from the servers' Secret.
  existingCaSecret: ''
  # More host names or IP addresses for the certificate, such as that of a load balancer.
  extraNames: []
  certManager:
    enabled: false
    # The issuer must fill in ca.crt. Empty: a CA of this release alone.
    issuerRef: {}

# Without existingSecret, the chart makes tokens, and keeps them over upgrades.
tokens:
  # A Secret with tokens.yaml. The Secrets NAME-admin, NAME-agent and NAME-operator must then exist too, each with the key token.
  existingSecret: ''
  # More entries for the tokens file, as `logboom token create` writes them. They hold digests, not tokens.
  extra: []
  # Lets the administrator's token create tokens and roles in the cluster, and so gain any right. signIn implies it.
  # Servers of 0.3.0 refuse this right, so set it after their upgrade.
  adminManagesAccess: false

# Sign-in with OpenID Connect: docs/operate/sign-in.md. Its other settings go into server.config.oidc.
signIn:
  # The provider's URL. Empty: no sign-in.
  issuer: ''
  clientId: ''
  # A Secret with the key client-secret. Empty: a public client.
  existingSecret: ''
  # A Secret with ca.crt, for a provider with a private CA.
  existingCaSecret: ''
  # Where people open the console, such as https://logs.example.com.
  consoleUrls: []

# The receivers of alerts go into server.config.alerts.receivers: docs/read/alerts.md.
alerts:
  # A Secret with their URLs and keys. Each of its keys is a file in /etc/logboom/alerts, for urlFile and secretFile.
  existingSecret: ''

# Without a repository, a cluster never trims its Raft log.
snapshots:
  # s3://bucket/prefix?region=..., gs://bucket/prefix or azure://account/container/prefix
  repository: ''
  # A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ''
  # A ReadWriteMany claim, instead of a bucket.
  existingClaim: ''

# The default for new topics: history beyond these limits leaves the volumes, and the repository has its only copy. See docs/operate/tiering.md.
tiering:
  # Such as 2d. Empty: no limit.
  localAge: ''
  # Of each shard, such as 10GiB. Empty: no limit.
  localBytes: ''

server:
  # 1, or 3 to 64. Change it with `helm upgrade`, which drains the nodes that leave. `kubectl scale` does not.
  replicas: 3
  # Settings of docs/reference/configuration.md. They win over the chart's own.
  config:
    cluster:
      # Pods share their processors with others. With the server's default, a pause of half a second costs a leader its place.
      electionTimeoutMs: 2s
    newTopics:
      # The agents' token may only append, and their topics do not exist at first.
      right: append
      retentionAgeMs: 7d
  data:
    size: 50Gi
    # Empty: the default class.
    storageClass: ''
  # The servers' own logs, as files.
  logs:
    # perPod, shared (one ReadWriteMany claim) or none.
    claim: perPod
    size: 2Gi
    storageClass: ''
    # For shared: a claim of yours.
    existingClaim: ''
  resources:
    requests:
      cpu: 500m
      memory: 2Gi
    # The server's memory budgets follow this limit. At least 480Mi.
    limits:
      memory: 2Gi
  zones:
    # Tells each server its node's zone, so that a partition's replicas are in different zones. Needs a ClusterRole to get nodes.
    fromNodes: true
    label: topology.kubernetes.io/zone
  # preferred or required: whether pods must be spread evenly over zones, and be on different nodes.
  spread: preferred
  service:
    type: ClusterIP
    annotations: {}
  serviceAccountAnnotations: {}
  podAnnotations: {}
  podLabels: {}
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  priorityClassName: ''
  nodeSelector: {}
  tolerations: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

agent:
  enabled: true
  # Gets the output of all pods that no other pipeline selects. Empty: they are not collected.
  topic: pods
  # Pipelines of docs/send/agent.md.
  pipelines: []
  # The agents also run the central pipelines of this group.
  group: kubernetes
  # What central pipelines may read.
  allowedPaths: ['container:stdout']
  # The agents' token may append to `topic` and to the topics of `pipelines` and LogPipelines. Add those of other central pipelines.
  allowedTopics: []
  # Other keys of the agent's configuration file. They win over the chart's own.
  config: {}
  # On the node.
  podLogDirectory: /var/log/pods
  # Where links in podLogDirectory lead, as on nodes that run their pods in Docker. A node that lacks one gets it empty.
  linkedLogDirectories: [/var/lib/docker/containers]
  # Mounts the node's journal for central pipelines. It is mounted anyway if one of `pipelines` has `journald`.
  mountJournal: false
  stateDirectory: /var/lib/logboom-agent
  # Added to the pod's, which runs as root. Nodes that enforce SELinux need seLinuxOptions: { type: spc_t }.
  podSecurityContext: {}
  # Added to the container's, which has no capability.
  securityContext: {}
  resources:
    requests:
      cpu: 50m
      memory: 128Mi
    limits:
      memory: 512Mi
  podAnnotations: {}
  podLabels: {}
  priorityClassName: ''
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - operator: Exists
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# Turns LogPipeline resources into topics and central pipelines: docs/operate/kubernetes-pipelines.md.
operator:
  enabled: false
  # Of new topics whose LogPipeline names none; '0' is no limit.
  retentionAge: 7d
  maxPerNamespace: 25
  resources:
    requests:
      cpu: 10m
      memory: 128Mi
    limits:
      memory: 512Mi
  podAnnotations: {}
  podLabels: {}
  priorityClassName: ''
  nodeSelector: {}
  tolerations: []

# docs/operate/alerts.md. podMonitor and rules need the Prometheus Operator.
monitoring:
  podMonitor: false
  # The rules cover all releases that a Prometheus scrapes, so enable them in one.
  rules: false
  # Those by which your Prometheus selects these two objects.
  labels: {}
  # A ConfigMap with the label grafana_dashboard.
  dashboard: false
