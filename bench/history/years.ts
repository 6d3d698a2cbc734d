/** How many segments three years leave: docs/overview/benchmarks.md has the method. */
import { parseArgs } from 'node:util';
import { loadConfiguration } from '../../src/server/config/load.js';
import { runQuietPartition, threeYearsMs, type QuietLoad, type QuietOutcome } from './quiet-partition.js';

const usage = `usage: npm run bench:years -- [FLAGS]
  --parts LIST       some of shard,topics (both)
  --line-bytes LIST  the text in each batch of the shard (200,1000)
  --scale N          one batch of the shard stands for N, and the settings are divided by N (320)
  --topics N         the topics, in 8 partitions (5000)
  --batches N        the batches of each of them (24)`;

const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({
  options: {
    parts: text('shard,topics'),
    'line-bytes': text('200,1000'),
    scale: text('320'),
    topics: text('5000'),
    batches: text('24'),
    help: { type: 'boolean' },
  },
});
const parts = values.parts.split(',');
const lineSizes = values['line-bytes'].split(',').map(Number);
const [scale, topics, batches] = [Number(values.scale), Number(values.topics), Number(values.batches)];
const areCounts = [scale, topics, batches, ...lineSizes].every((count) => Number.isInteger(count) && count > 0);
if (values.help || !areCounts || parts.some((part) => part !== 'shard' && part !== 'topics')) {
  console.error(usage);
  process.exit(2);
}

const { segmentBytes, segmentBatches, tailBatches } = loadConfiguration({ flags: [] }).configuration.sealing;
const partitions = 8;
const topicsEach = Math.ceil(topics / partitions);
const [floor, goal] = [3, 1.5];

const run = (name: string, load: QuietLoad): Promise<QuietOutcome> =>
  runQuietPartition(load, (year) => console.error(`${name}: year ${year} is over`));

if (parts.includes('shard')) {
  const rows: Record<string, object> = {};
  // The longest of many equal tails is sealed, at twice their mean length.
  const sealedAt = { alone: segmentBatches, [`among ${topics} topics`]: (2 * tailBatches) / topicsEach };
  for (const lineBytes of lineSizes) {
    for (const [company, length] of Object.entries(sealedAt)) {
      const name = `${lineBytes} B, ${company}`;
      const count = Math.round(threeYearsMs / 10_000 / scale);
      const step = Math.ceil(Math.min(length, segmentBatches) / scale);
      const options = { segmentBytes: segmentBytes / scale, segmentBatches: step };
      const { sealed, segments, mergesMax } = await run(name, {
        topics: 1,
        batches: count,
        lineBytes,
        batchesPerStep: step,
        options,
      });
      const ratio = segments / ((count * lineBytes) / options.segmentBytes);
      rows[name] = { sealed, segments, mergesMax, 'to text / 28 MiB': Number(ratio.toFixed(2)), floor, goal };
    }
  }
  console.log('A shard with a batch every 10 s:');
  console.table(rows);
}

if (parts.includes('topics')) {
  const rows: Record<string, object> = {};
  const options = { segmentBytes, segmentBatches, tailBatches: topicsEach };
  for (let partition = 1; partition <= partitions; partition += 1) {
    const name = `partition ${partition}`;
    rows[name] = await run(name, {
      topics: topicsEach,
      batches,
      lineBytes: 100 * partition,
      batchesPerStep: 1,
      options,
    });
  }
  console.log(`${topics} topics with ${batches} batches each, and sealing.tailBatches at ${topicsEach}:`);
  console.table(rows);
}
