# The LogPipeline resource (docs/operate/kubernetes-pipelines.md). The operator checks a spec again, and does not rely on this schema.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: logpipelines.logboom.io
spec:
  group: logboom.io
  scope: Namespaced
  names: { kind: LogPipeline, listKind: LogPipelineList, plural: logpipelines, singular: logpipeline }
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - { name: Topic, type: string, jsonPath: .status.topic }
        - { name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason' }
        - { name: Running, type: integer, jsonPath: .status.agents.running }
        - { name: Agents, type: integer, jsonPath: .status.agents.total }
        - { name: Message, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Ready")].message' }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          description: Collects the logs of containers in this namespace into a Logboom topic.
          type: object
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            spec:
              type: object
              properties:
                topic:
                  description: The records go to the topic k8s.NAMESPACE.TOPIC. By default it is the name of the resource.
                  type: string
                  pattern: '^[a-z0-9_][a-z0-9._-]{0,149}$'
                shards:
                  description: The topic has at least so many shards.
                  type: integer
                  minimum: 1
                  maximum: 16
                retention:
                  description: What is left out stays as the topic has it. A lower value deletes records.
                  type: object
                  properties:
                    age:
                      description: Such as 14d; 0 is no limit. A new topic without it gets the operator's default.
                      x-kubernetes-int-or-string: true
                    bytes:
                      description: Of each shard, such as 10GiB; 0 is no limit.
                      x-kubernetes-int-or-string: true
                    localAge:
                      description: Such as 2d. Older history is kept only in the snapshot repository; 0 is no limit.
                      x-kubernetes-int-or-string: true
                    localBytes:
                      description: The same for what a shard would take on a disk beyond this, such as 50GiB.
                      x-kubernetes-int-or-string: true
                consumerGroup:
                  description: Creates the consumer group k8s.NAMESPACE.NAME at the oldest record of the topic.
                  type: string
                  pattern: '^[a-z0-9_][a-z0-9._-]{0,149}$'
                containers:
                  description: By default, stdout and stderr of all containers of the namespace. In values, * stands for any text.
                  type: object
                  properties:
                    include:
                      description: A container must meet all of these conditions.
                      type: object
                      properties: &selector
                        labels:
                          description: Labels of the pod.
                          type: object
                          additionalProperties: { type: string }
                        names:
                          description: Names of containers, of which one must match.
                          type: array
                          items: { type: string }
                        env:
                          description: Variables whose value is written in the pod.
                          type: object
                          additionalProperties: { type: string }
                    exclude:
                      description: A container must meet none of these conditions.
                      type: object
                      properties: *selector
                    paths:
                      description: Globs of files inside the containers, which are read instead of stdout and stderr.
                      type: array
                      items: { type: string }
                    excludePaths:
                      description: Globs of files to leave out.
                      type: array
                      items: { type: string }
                    encoding:
                      description: Of those files, such as utf-16le or gbk.
                      type: string
                labels:
                  description: Added to every record.
                  type: object
                  additionalProperties: { type: string }
                multiline:
                  description: 'java, python, go, a list of them, or {start: PATTERN, timeout: 1s}.'
                  x-kubernetes-preserve-unknown-fields: true
                parser:
                  description: 'json, logfmt, csv, nginx, apache, syslog, or one with options, such as {regex: PATTERN}.'
                  x-kubernetes-preserve-unknown-fields: true
                time:
                  description: 'auto, the parsed field that has the event time, or {mode, field, layout, zone}.'
                  x-kubernetes-preserve-unknown-fields: true
                drop:
                  description: Patterns. A record that one of them matches is not sent.
                  x-kubernetes-preserve-unknown-fields: true
                mask:
                  description: 'Patterns, or {pattern, with}. Their named groups, or else their matches, are replaced on the node.'
                  x-kubernetes-preserve-unknown-fields: true
            status:
              type: object
              properties:
                observedGeneration: { type: integer, format: int64 }
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type: { type: string }
                      status: { type: string, enum: ['True', 'False', Unknown] }
                      reason: { type: string }
                      message: { type: string }
                      observedGeneration: { type: integer, format: int64 }
                      lastTransitionTime: { type: string, format: date-time }
                topic: { type: string, description: The whole name of the topic. }
                pipeline: { type: string, description: The name of the central pipeline. }
                version: { type: integer, format: int64, description: The version of it that agents are to run. }
                group: { type: string, description: The group of those agents. }
                agents:
                  type: object
                  properties:
                    total: { type: integer, description: Agents that send heartbeats. }
                    running: { type: integer, description: Those that run this version. }
                    failed: { type: integer, description: Those that cannot run it. }
                    silent: { type: integer, description: Others that have sent none for a minute. }
                errors:
                  description: Why agents cannot run it; the first ten.
                  type: array
                  items:
                    type: object
                    properties:
                      host: { type: string }
                      message: { type: string }
