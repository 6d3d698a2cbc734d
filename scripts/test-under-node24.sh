#!/usr/bin/env bash
# The soak part `node24`: runs the tests that depend most on the runtime (HTTP/2, TLS, worker threads, signals, files, native
# packages) under the Node version of the container image.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

tests=(
  test/{api,auth,client,cluster,config,contracts,node,object-store,platform,proto,protocols,restore,retention,state-store,transport,wal}/
  cluster-failover cluster-security graceful-stop kill-under-load tails
)

# The packages named node-<platform>-<arch> carry the official binary and have no install script.
package=$(node -p '`node-${process.platform}-${process.arch}`')
directory=$PWD/node_modules/.cache/logboom-node24
npm install --prefix "$directory" --no-save --no-package-lock --ignore-scripts --loglevel=error "$package@24"
export PATH="$directory/node_modules/$package/bin:$PATH"
echo "Node $(node --version)"
# Servers start from dist/, as in the image, and not from the bundle.
export LOGBOOM_TEST_LAUNCHER=$PWD/bin/logboom.cjs

# The native packages are built on Node-API, so the same node_modules serves. `npm test` would install anew for another ABI.
exec node node_modules/vitest/vitest.mjs run --maxWorkers 2 \
  --project unit --project component --project mocked --project integration "${tests[@]}"
