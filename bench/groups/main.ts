/** A consumer group beside a plain read of the same shards, and the time of a rebalance after a clean leave. */
import { strictEqual } from 'node:assert';
import { tmpdir } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { shardName } from '../../src/lib/base/shards.js';
import { LogboomClient } from '../../src/client/index.js';
import type { Consumer, LogRecord } from '../../src/client/index.js';
import { startNodeProcess } from '../support/node-process.js';
import { makePayloads } from '../support/payloads.js';
import { spreadOf } from '../support/statistics.js';

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '400000' },
    runs: { type: 'string', default: '5' },
    directory: { type: 'string', default: tmpdir() },
  },
});
const shards = 4;
const batchRecords = 500;
const batchesPerShard = Math.ceil(Number(values.records) / shards / batchRecords);
const recordCount = batchesPerShard * shards * batchRecords;
const runs = Number(values.runs);
if (!(recordCount > 0 && runs >= 1)) {
  console.error('usage: npm run bench:groups -- [--records N] [--runs N] [--directory DIR]');
  process.exit(2);
}
const payloads = makePayloads();

function spreadText(figures: readonly number[], digits: number): string {
  const { min, median, max } = spreadOf(figures);
  return `${median.toFixed(digits)} (${min.toFixed(digits)} to ${max.toFixed(digits)})`;
}

/** Records a second, with every value looked at. */
async function rateOf(sources: readonly AsyncIterable<LogRecord>[], recordBytes: number): Promise<number> {
  const startedMs = performance.now();
  let bytes = 0;
  await Promise.all(
    sources.map(async (source) => {
      for await (const record of source) bytes += record.value.length;
    }),
  );
  strictEqual(bytes, recordCount * recordBytes);
  return recordCount / ((performance.now() - startedMs) / 1000);
}

/** The group's time includes joining, the last commit and leaving. The plain read takes all shards side by side. */
async function compareReads(client: LogboomClient, recordBytes: number): Promise<void> {
  const topic = `text-${recordBytes}`;
  await client.topics.create(topic, { shards, indexDisabled: true });
  const streams = Array.from({ length: shards }, (_, shard) => shardName(topic, shard));
  const batch = (): Buffer[] => Array.from({ length: batchRecords }, () => payloads.next('text', recordBytes));
  for (let at = 0; at < batchesPerShard; at++)
    await Promise.all(streams.map((stream) => client.append(stream, batch())));
  const results: { plain: number; group: number }[] = [];
  // The first run warms both up.
  for (let run = 0; run <= runs; run++) {
    const plain = await rateOf(
      streams.map((stream) => client.read(stream)),
      recordBytes,
    );
    const group = await rateOf([client.consume(topic, { group: `${topic}-${run}`, untilEnd: true })], recordBytes);
    if (run > 0) results.push({ plain, group });
  }
  console.log(`${recordCount} records of ${recordBytes} bytes in ${shards} shards`);
  console.log(
    `  plain read, records/s  ${spreadText(
      results.map(({ plain }) => plain),
      0,
    )}`,
  );
  console.log(
    `  group, records/s       ${spreadText(
      results.map(({ group }) => group),
      0,
    )}`,
  );
  console.log(
    `  group : plain          ${spreadText(
      results.map(({ plain, group }) => group / plain),
      2,
    )}`,
  );
}

/** From the call of `close` until the other member owns all shards. */
async function measureRebalance(client: LogboomClient): Promise<void> {
  await client.topics.create('idle', { shards });
  const join = (): Consumer => {
    const consumer = client.consume('idle', { group: 'idle' });
    void consumer[Symbol.asyncIterator]().next();
    return consumer;
  };
  const owns = async (consumer: Consumer, count: number): Promise<void> => {
    while (consumer.shards.length !== count) await delay(1);
  };
  const staying = join();
  const timesMs: number[] = [];
  for (let run = 0; run < 4 * runs; run++) {
    const leaving = join();
    await Promise.all([owns(leaving, shards / 2), owns(staying, shards / 2)]);
    const startedMs = performance.now();
    await Promise.all([leaving.close(), owns(staying, shards)]);
    timesMs.push(performance.now() - startedMs);
  }
  console.log(`rebalance after a clean leave, ms  ${spreadText(timesMs, 1)}`);
}

const node = await startNodeProcess({ parentDirectory: values.directory });
const client = new LogboomClient({ address: node.address });
try {
  console.log(`one node; text: ${payloads.textSource}; median (least to greatest)`);
  for (const recordBytes of [1024, 100]) await compareReads(client, recordBytes);
  await measureRebalance(client);
} finally {
  await client.close().finally(() => node.stop());
}
