apiVersion: v2
name: logboom
description: A replicated log server, with an agent on every node
type: application
version: 0.1.0
appVersion: '0.1.0'
# For the label apps.kubernetes.io/pod-index, a first ordinal of 1, and the sleep before a stop.
kubeVersion: '>=1.30.0-0'
