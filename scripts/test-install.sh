#!/usr/bin/env bash
# Installs the last commit as users do, outside of the checkout: from a git URL, and from what `npm pack` makes in a fresh clone.
set -euo pipefail
checkout=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
commit=$(git -C "$checkout" rev-parse HEAD)
directory=$(mktemp -d)
server=
trap '[[ -z $server ]] || kill "$server"; rm -rf "$directory"' EXIT

# What `npm run` has set would reach the commands below, which a user runs from a shell.
unset INIT_CWD npm_config_local_prefix
export npm_config_loglevel=error npm_config_audit=false npm_config_fund=false

# Installs a package into a new project, and has its client talk to its server.
try_package() {
  mkdir "$directory/$1"
  cd "$directory/$1"
  echo '{ "private": true }' >package.json
  npm install --omit=dev "$2"
  test -f node_modules/logboom/dist/client/index.d.ts
  test -f node_modules/logboom/dist/bundles/logboom.cdx.json
  test ! -e node_modules/typescript

  local port
  port=$(node -e "const s = net.createServer().listen(0, '127.0.0.1', () => (console.log(String(s.address().port)), s.close()))")
  node_modules/.bin/logboom server --port "$port" --http-port 0 --data-dir data --partitions 1 >server.log 2>&1 &
  server=$!
  # On a busy machine the server takes longer to start than the client retries.
  local deadline=$((SECONDS + 120))
  until (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null || ((SECONDS > deadline)); do sleep 0.2; done
  node --input-type=module - "$port" <<'JS' || { cat server.log && false; }
import assert from 'node:assert/strict';
import { LogboomClient } from 'logboom';

const client = new LogboomClient({ address: `127.0.0.1:${process.argv[2]}`, deadlineMs: 60_000 });
await client.streams.create('orders', { ifNotExists: true });
const appender = await client.appender('orders');
await appender.append('created 17');
const texts = [];
for await (const record of client.read('orders')) texts.push(record.text);
await client.close();
assert.deepEqual(texts, ['created 17']);
JS
  kill "$server"
  wait "$server"
  server=
  node --input-type=module <<'JS'
import { startCluster } from 'logboom/testing';

const cluster = await startCluster();
await cluster.client.topics.create('orders');
await cluster.stop();
JS
  echo "$1: server and client work"
}

git clone --quiet "$checkout" "$directory/clone"
cd "$directory/clone"
git checkout --quiet "$commit"
npm pack --pack-destination "$directory"
try_package packed "$directory"/logboom-*.tgz

try_package from-git "git+file://$directory/clone#$commit"

# npm itself breaks a global install from git: the refusal must name the way that works.
if npm install --global --prefix "$directory/global" "git+file://$directory/clone#$commit" 2>refusal.log; then false; fi
grep 'cannot install logboom globally' refusal.log
npm install --global --prefix "$directory/global" "$directory"/logboom-*.tgz
"$directory/global/bin/logboom" --version

cd "$directory/clone"
rm -r dist
npm ci
test ! -e dist
echo 'npm ci in a checkout builds nothing'
