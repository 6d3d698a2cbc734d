import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient, type SourceContext } from '../../../../src/client/index.js';
import { rounds } from '../../../support/rounds.js';
import { startTestNode } from '../../../support/test-node.js';

async function start(flags: readonly string[] = []): Promise<LogboomClient> {
  const { node } = await startTestNode({ flags });
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  await client.topics.create('web', { shards: 2 });
  return client;
}

async function contexts(
  client: LogboomClient,
  seqs: number[],
  before: number,
  after: number,
): Promise<SourceContext[]> {
  const found: SourceContext[] = [];
  for await (const each of client.search.context({ topic: 'web', shard: 1, seqs }, { before, after })) found.push(each);
  return found;
}

const seqsOf = (found: readonly SourceContext[]): number[][] => found.map(({ hits }) => hits.map(({ seq }) => seq));

test('the context of a record is the records around it with its labels, or without labels its producer', async () => {
  // Pages of few records, so that contexts reach over many.
  const client = await start(['--limits-page-records=50']);
  const sources: string[] = [];
  const numbers = [0, 0];
  for (const [turn, hosts] of fc
    .sample(fc.array(fc.nat(4), { minLength: 1, maxLength: 30, size: 'max' }), { seed: 1, numRuns: 30 })
    .entries()) {
    const producer = { id: `writer-${turn % 2}`, epoch: 0, firstRecordNumber: numbers[turn % 2]! };
    // The order of labels makes no other source.
    const labelsOf = (host: number) => (turn % 3 === 0 ? { app: 'a', host: `${host}` } : { host: `${host}`, app: 'a' });
    const records = hosts.map((host) => ({ value: 'line', ...(host > 0 && { labels: labelsOf(host) }) }));
    await client.append('web#1', records, { producer });
    numbers[turn % 2]! += hosts.length;
    sources.push(...hosts.map((host) => (host > 0 ? `${host}` : producer.id)));
  }
  const around = (seq: number, before: number, after: number): number[] => {
    const own = [...sources.keys()].filter((other) => sources[other] === sources[seq]);
    return own.slice(Math.max(0, own.indexOf(seq) - before), own.indexOf(seq) + after + 1);
  };
  const seqs = fc.uniqueArray(fc.nat(sources.length - 1), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.asyncProperty(seqs, fc.nat(30), fc.nat(30), async (asked, before, after) => {
      const found = await contexts(client, asked, before, after);
      expect(seqsOf(found)).toEqual(asked.map((seq) => around(seq, before, after)));
      expect(found.map(({ seq, truncated }) => [seq, truncated])).toEqual(asked.map((seq) => [seq, false]));
    }),
    { numRuns: rounds(15, 150) },
  );
  await expect(contexts(client, [0, sources.length], 1, 1)).rejects.toMatchObject({ reason: 'SEQ_BEYOND_END' });
  await expect(contexts(client, [0], 5001, 1)).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
});

test('a context says where its search stopped, and is refused only when it alone is too large', async () => {
  const client = await start(['--query-context-bytes=64KiB', '--query-result-bytes=64KiB', '--limits-page-records=10']);
  const rare = { labels: { host: 'rare' } };
  await client.append('web#1', ['first'], rare);
  for (let turn = 0; turn < 40; turn++)
    await client.append('web#1', ['a'.repeat(10_000)], { labels: { host: 'busy' } });
  await client.append('web#1', ['second', 'third'], rare);
  const found = await contexts(client, [41], 1, 1);
  expect([seqsOf(found), found[0]!.truncated]).toEqual([[[41, 42]], true]);
  expect(seqsOf(await contexts(client, [10, 20, 30], 1, 1))).toEqual([
    [9, 10, 11],
    [19, 20, 21],
    [29, 30, 31],
  ]);
  await expect(contexts(client, [20], 5, 5)).rejects.toMatchObject({ facts: { limit: 'query.resultBytes' } });
});
