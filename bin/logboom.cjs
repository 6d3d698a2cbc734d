#!/usr/bin/env node
'use strict';

// CommonJS, and in the oldest syntax, on purpose: all of this must run before the first use of libuv's thread pool, which
// loading an ES module already is, and an outdated Node must get as far as the message about its version.

// No option can come before a command, except those that only print the help or the version.
var commandLine = process.argv.slice(process.argv[2] === '--' ? 3 : 2).join(' ');
var isAgent = /^agent( |$)/.test(commandLine);
var isNode = /^(server|dev|cluster local run-node)( |$)/.test(commandLine);
var opensStores = isNode || /^snapshot restore( |$)/.test(commandLine);

// The pool's size is read once, at its first use. LevelDB's pending flushes and compactions each occupy a thread of it,
// and the write-ahead log's fdatasync waits in the same queue: with the default of 4 threads it was seen to take ten
// times as long as with 16. Other commands have neither. Each thread would cost them memory, and their exit waits for it.
if (opensStores && !process.env.UV_THREADPOOL_SIZE) process.env.UV_THREADPOOL_SIZE = '16';

var tuning = (process.env.LOGBOOM_RUNTIME_TUNING || '').trim();
var isTuned = /^(on|true|yes|1|)$/i.test(tuning);
if (!isTuned && !/^(off|false|no|0)$/i.test(tuning)) {
  console.error('logboom: LOGBOOM_RUNTIME_TUNING: "' + tuning + '" is not valid: it must be on or off');
  process.exit(2);
}
// Threads and child processes inherit this spelling, the only one that src/lib/platform/runtime-tuning.ts knows.
if (!isTuned) process.env.LOGBOOM_RUNTIME_TUNING = 'off';

// Record bytes live outside V8's heap but count towards its limits: with a live heap of about 25 MB, V8 runs a full
// collection for every 20 MB of them, ten a second at 50 MB/s, which took a third of the main thread. At four times the
// live heap it takes 64 MB (docs/internals/performance.md).
// A node sizes its heap by the load (src/lib/platform/heap-sizing.ts).
// An agent is to stay small instead: it reuses its buffers, and keeps the young generation, which would grow to 32 MB, as it starts.
var v8 = require('node:v8');
if (isTuned && isAgent) v8.setFlagsFromString('--semi-space-growth-factor=1');
// The flag waits for a second, because after any change of flags Node must compile its own modules instead of using their cache.
else if (isTuned && !isNode)
  setTimeout(function () {
    v8.setFlagsFromString('--heap-growing-percent=300');
  }, 1000).unref();

var version = process.versions.node.split('.').map(Number);
if (version[0] < 20 || (version[0] === 20 && version[1] < 15)) {
  console.error(
    'logboom needs Node.js 20.15 or newer; this is ' + process.versions.node + ' (' + process.execPath + ').',
  );
  process.exit(1);
}

// The loaders of native packages know Alpine by this file. For it they pick glibc's builds of zstd (x64) and LevelDB (arm64).
if (isNode && require('node:fs').existsSync('/etc/alpine-release'))
  console.error(
    'logboom: warning: Alpine is not supported, because some native packages are built for glibc. Use a system with glibc, such as Debian.',
  );

// These flags, often set in NODE_OPTIONS, have sized the main thread's heap by now. V8 would also apply them to every worker
// thread, in place of `workers.heapBytes` and `query.heapBytes`.
if (isTuned) v8.setFlagsFromString('--max-old-space-size=0 --max-semi-space-size=0 --max-heap-size=0');

var path = require('node:path');
var main = path.join(__dirname, '..', 'dist', 'bundles', 'cli', 'main.js');
if (!require('node:fs').existsSync(main)) {
  console.error('logboom is not built: ' + main + ' does not exist. Run `npm run build` first.');
  process.exit(1);
}

// Node 22 and later can keep compiled code for the next start, and do without it where they cannot write. The cache is in the
// package, and not in the shared temporary folder, so that only those who may change the program can change its compiled code.
var modules = require('node:module');
if (modules.enableCompileCache) modules.enableCompileCache(path.join(__dirname, '..', 'dist', '.compile-cache'));

// A deprecation warning of a package is meant for developers.
process.noDeprecation = true;
// So is the AWS SDK's notice of the Node.js that its later versions need, which puts eight lines of text into a JSON log.
process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED = 'true';

import(require('node:url').pathToFileURL(main).href).catch(function (error) {
  console.error(error);
  process.exit(1);
});
