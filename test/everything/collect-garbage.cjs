// Every thread of a node loads this first. V8 lets the garbage of a quiet thread pile up for many minutes, which looks like a leak.
// So each thread collects it often, and writes the bytes that are left into a file with its number.
'use strict';
const { renameSync, writeFileSync } = require('node:fs');
const { setInterval } = require('node:timers');
const { threadId } = require('node:worker_threads');

require('node:v8').setFlagsFromString('--expose-gc');
const collect = require('node:vm').runInNewContext('gc');
const file = `${process.env.HEAPS_DIRECTORY}/${threadId}`;

setInterval(() => {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  writeFileSync(`${file}.new`, String(heapUsed + external));
  renameSync(`${file}.new`, file);
}, Number(process.env.HEAPS_EVERY_MS)).unref();
