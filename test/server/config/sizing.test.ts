import fc from 'fast-check';
import { expect, test } from 'vitest';
import { loadConfiguration } from '../../../src/server/config/index.js';
import type { Configuration } from '../../../src/server/config/index.js';

const mib = 2 ** 20;
const gib = 2 ** 30;

const load = (...flags: string[]): Configuration => loadConfiguration({ flags }).configuration;

test('with any limit the configuration is valid, and its budgets leave a quarter of the memory free', () => {
  fc.assert(
    fc.property(fc.integer({ min: gib, max: 32 * gib }), (memoryBytes) => {
      const { append, ingest, read, coldReads, stateStore, workers, query, sql } = load(
        `--memory-bytes=${memoryBytes}`,
      );
      const queues = append.inFlightBytes + ingest.inFlightBytes + 4 * read.inFlightBytes + stateStore.dirtyBudgetBytes;
      const heaps = workers.threads * workers.heapBytes + query.threads * query.heapBytes;
      // Pages and their batches have half each, merged pages and those for HTTP a quarter each, and Kafka an eighth.
      const cold = (2 / 2 + 2 / 4 + 1 / 8) * read.inFlightBytes + 2 * coldReads.memoryBytes;
      expect(queues + cold + heaps + sql.concurrent * sql.memoryBytes).toBeLessThanOrEqual(0.75 * memoryBytes);
    }),
    { examples: [[gib]] },
  );
});

test('a large limit changes no default', () => {
  expect(load('--memory-bytes=16GiB')).toEqual({ ...load(), memoryBytes: 16 * gib });
});

test('1 GiB takes requests and results of the usual size', () => {
  const { ingest, query } = load('--memory-bytes=1GiB');
  expect([ingest.bodyBytes, query.resultBytes]).toEqual([64 * mib, 32 * mib]);
});

test('a budget that is given stays as it is', () => {
  const { query, workers } = load('--memory-bytes=1GiB', '--query-heap-bytes=512MiB');
  expect([query.heapBytes, workers.heapBytes]).toEqual([512 * mib, 64 * mib]);
});

test('too little memory is refused, with the least that works', () => {
  expect(() => load('--memory-bytes=256MiB')).toThrow(/memoryBytes.*480 ?MiB/);
});

test.each([
  [1, 64, undefined, [2, 2, 2, 8]],
  [16, 64, undefined, [16, 8, 4, 16]],
  [128, 512, undefined, [16, 8, 4, 16]],
  [16, 6, undefined, [6, 3, 2, 8]],
  [16, 64, gib, [2, 2, 2, 2]],
  [16, 64, 512e6, [1, 2, 2, 1]],
])('the workers of %i cores with %i GiB and a limit of %s', (cores, installed, limitBytes, expected) => {
  const machine = { cores, installedBytes: installed * gib, limitBytes };
  const { query, workers, sql } = loadConfiguration({ machine }).configuration;
  expect([query.threads, workers.threads, sql.threads, query.concurrent]).toEqual(expected);
});

test("a container's limit makes no configuration invalid, and yields to memoryBytes", () => {
  const machine = { cores: 2, installedBytes: 64 * gib, limitBytes: 200 * mib };
  const within = (...flags: string[]): Configuration => loadConfiguration({ flags, machine }).configuration;
  const { append, stateStore } = within('--append-session-in-flight-bytes=48MiB', '--state-store-flush-bytes=40MiB');
  expect([append.inFlightBytes, stateStore.dirtyBudgetBytes]).toEqual([48 * mib, 40 * mib]);
  expect(within('--memory-bytes=2GiB')).toEqual(load('--memory-bytes=2GiB'));
});
