apiVersion: v2
name: logboom
description: A replicated log server, with an agent on every node
type: application
# `npm run generate` copies both versions from package.json.
version: 0.6.0
appVersion: '0.6.0'
# For the label apps.kubernetes.io/pod-index, a first ordinal of 1, and the sleep before a stop.
kubeVersion: '>=1.30.0-0'
