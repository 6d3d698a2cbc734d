/** `npm run bench:limits [ROUNDS]`: a sender that goes as fast as it can, alone and beside one that offers ten times its topic's limit. */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { LogboomClient } from '../src/client/index.js';
import { startNodeProcess } from './support/node-process.js';
import { makePayloads } from './support/payloads.js';
import { spreadOf } from './support/statistics.js';

const rounds = Number(process.argv[2] ?? 5);
const measureMs = 2000;
/** The burst is spent in this time. */
const warmUpMs = 1000;
const rateLimit = 1_000_000;
const bodyBytes = 250_000;
const recordBytes = 250;
const keptShareMin = 0.8;

/** Sends up to `bodyBytes`, and answers how many were stored. */
type Send = () => Promise<number>;

const payloads = makePayloads();
const node = await startNodeProcess({ parentDirectory: tmpdir() });
const client = new LogboomClient({ address: node.address });

const senders: Record<string, (topic: string, signal: AbortSignal) => Promise<Send> | Send> = {
  HTTP: (topic) => async () => {
    const url = `http://127.0.0.1:${Number(node.address.split(':')[1]) + 3}/v1/topics/${topic}/records?format=lines`;
    const response = await fetch(url, { method: 'POST', body: payloads.next('text', bodyBytes) });
    const answer = await response.text();
    if (!response.ok && response.status !== 429) throw new Error(answer);
    return response.ok ? bodyBytes : 0;
  },
  gRPC: async (topic, signal) => {
    const appender = await client.appender(topic, { signal });
    return async () => {
      let bytes = recordBytes;
      for (; bytes < bodyBytes && !appender.full; bytes += recordBytes)
        appender.enqueue({ value: payloads.next('text', recordBytes) });
      return appender.append({ value: payloads.next('text', recordBytes) }).then(
        () => bytes,
        () => 0,
      );
    };
  },
};

/** The megabytes a second that each of the two has stored. */
async function measure(protocol: string, hasFlood: boolean): Promise<{ quiet: number; noisy: number }> {
  const over = new AbortController();
  const open = senders[protocol] as (typeof senders)[string];
  const sends = { quiet: await open('quiet', over.signal), noisy: await open('noisy', over.signal) };
  const stored = { quiet: 0, noisy: 0 };
  const send = async (who: keyof typeof sends): Promise<void> => {
    const bytes = await sends[who]();
    stored[who] += bytes;
  };
  const loops = Array.from({ length: 4 }, async () => {
    while (!over.signal.aborted) await send('quiet');
  });
  // The flood ignores refusals, and catches up when this process is late.
  const startedMs = performance.now();
  const flood: Promise<void>[] = [];
  const timer = setInterval(() => {
    const due = hasFlood ? (((performance.now() - startedMs) / 1000) * 10 * rateLimit) / bodyBytes : 0;
    while (flood.length < due) flood.push(send('noisy'));
  }, 10);
  await sleep(warmUpMs);
  const [before, fromMs] = [{ ...stored }, performance.now()];
  await sleep(measureMs);
  const rateOf = (who: keyof typeof sends): number => (stored[who] - before[who]) / (performance.now() - fromMs) / 1000;
  const rates = { quiet: rateOf('quiet'), noisy: rateOf('noisy') };
  clearInterval(timer);
  over.abort();
  await Promise.all([...loops, ...flood]);
  return rates;
}

async function compare(protocol: string): Promise<{ kept: number } & Record<string, unknown>> {
  await measure(protocol, true);
  const runs = [];
  // In turns, so that a change of the machine's speed meets both.
  for (let round = 0; round < rounds; round += 1)
    runs.push({ alone: await measure(protocol, false), beside: await measure(protocol, true) });
  const median = (values: number[]): number => Number(spreadOf(values).median.toFixed(2));
  const shares = runs.map(({ alone, beside }) => beside.quiet / alone.quiet);
  return {
    protocol,
    'alone, MB/s': median(runs.map(({ alone }) => alone.quiet)),
    'beside, MB/s': median(runs.map(({ beside }) => beside.quiet)),
    kept: median(shares),
    'kept, by round': shares.map((share) => share.toFixed(2)).join(' '),
    'flood, MB/s': median(runs.map(({ beside }) => beside.noisy)),
  };
}

try {
  await client.topics.create('quiet');
  await client.topics.create('noisy', { rateLimit });
  const rows = [];
  for (const protocol of Object.keys(senders)) rows.push(await compare(protocol));
  console.log(
    `Medians of ${rounds} rounds. The flood offers ${(10 * rateLimit) / 1e6} MB/s to a limit of ${rateLimit / 1e6}.`,
  );
  console.table(rows);
  if (rows.some(({ kept }) => kept < keptShareMin)) {
    console.error(`A sender has kept less than ${keptShareMin} of its rate.`);
    process.exitCode = 1;
  }
} finally {
  await client.close();
  await node.stop();
}
