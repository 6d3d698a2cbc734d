#!/usr/bin/env bash
# `test-under-node.sh node26` runs the tests that depend most on the runtime (HTTP/2, TLS, worker threads, signals, files,
# native packages) under that version of Node.js.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

tests=(
  test/{client,contracts,kernels,lib/{platform,zstd},services/protocols/{grpc,http,otlp}}/
  test/{core/{object-store,state-store/leveldb,transport},server/auth}/
  sql/garbage-collection node-lifecycle cluster-security graceful-stop kill-under-load memory-limit.test append-to-bootstrap
)

node scripts/ci-services.mjs --required "$1"
PATH=$(dirname "$(node scripts/ci-services.mjs --where "$1")"):$PATH
echo "Node $(node --version)"

exec node node_modules/vitest/vitest.mjs run --maxWorkers 2 \
  --project unit --project component --project mocked --project isolated --project integration "${tests[@]}"
