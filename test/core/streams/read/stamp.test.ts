/** The check of the record before a token's position. Two partitions with the same epoch stand for a node and its backup. */
import { expect, test } from 'vitest';
import { encodePageToken, parsePageToken, type ReadPosition } from '../../../../src/core/streams/index.js';
import { crc } from '../support/records.js';
import { SealedPartition } from '../support/sealed-partition.js';

/** Each time is that of one batch of two records. */
async function partitionWith(...timesMs: number[]): Promise<SealedPartition> {
  const partition = new SealedPartition();
  partition.featureLevel = 4;
  partition.timeMs = baseMs;
  partition.create('s');
  await append(partition, ...timesMs);
  return partition;
}

const baseMs = Date.UTC(2026, 0);

async function append(partition: SealedPartition, ...timesMs: number[]): Promise<void> {
  for (const timeMs of timesMs) {
    partition.timeMs = baseMs + timeMs;
    await partition.mustAppend('s', ['a', 'b']);
  }
}

async function tokenAt({ pages, history }: SealedPartition, seq: number): Promise<string> {
  const request = { start: { type: 'seq', seq: seq - 1 }, direction: 'forward', limit: 1 } as const;
  return (await pages.readPage(history, 's', request)).nextPageToken;
}

const read = ({ pages, history }: SealedPartition, token: string, mayLag = false) =>
  pages.readPage(history, 's', { start: { type: 'token', token }, direction: 'forward', mayLag });

async function expectToPass(partition: SealedPartition, tokens: readonly string[]): Promise<void> {
  for (const token of tokens) expect((await read(partition, token)).next.seq).toBe(partition.view('s').nextSeq);
}

const tokensOf = (partition: SealedPartition): Promise<string[]> =>
  Promise.all(Array.from({ length: partition.view('s').nextSeq }, (_, seq) => tokenAt(partition, seq + 1)));

const wentBack = { reason: 'STREAM_EPOCH_MISMATCH', message: expect.stringContaining('has gone back') as unknown };

test('a token is refused beyond the backup, wherever the stream ends now and wherever its records are', async () => {
  const tokens = await tokensOf(await partitionWith(1, 2, 3));
  const backup = await partitionWith(1);
  // Releases up to 0.5.0 give this reason too.
  for (const token of tokens.slice(2))
    await expect(read(backup, token)).rejects.toMatchObject({ reason: 'SEQ_BEYOND_END' });
  await expectToPass(backup, tokens.slice(0, 2));
  for (const change of [
    () => append(backup, 10, 11),
    () => append(backup, 12),
    () => backup.seal('s', 3).then(() => backup.release()),
  ]) {
    await change();
    await expectToPass(backup, tokens.slice(0, 2));
    for (const token of tokens.slice(2)) await expect(read(backup, token)).rejects.toMatchObject(wentBack);
  }
});

test('the token of an empty page at the end is checked too, even if all records are trimmed', async () => {
  const { pages, history } = await partitionWith(1, 2);
  const { nextPageToken } = await pages.readPage(history, 's', { start: { type: 'end' }, direction: 'forward' });
  const [same, backup] = [await partitionWith(1, 2), await partitionWith(1, 10)];
  for (const partition of [same, backup]) partition.run({ type: 'set-first-seq', streamId: 1, firstSeq: 4 });
  await expectToPass(same, [nextPageToken]);
  await expect(read(backup, nextPageToken)).rejects.toMatchObject(wentBack);
});

test('a replica that lags hands the stamp on, and checks it when it has the record', async () => {
  const token = await tokenAt(await partitionWith(1, 2), 4);
  const [follower, backup] = [await partitionWith(1), await partitionWith(1)];
  expect((await read(follower, token, true)).nextPageToken).toBe(token);
  await append(follower, 2, 3);
  await append(backup, 10, 11);
  expect((await read(follower, token, true)).recordCount).toBe(2);
  await expect(read(backup, token, true)).rejects.toMatchObject(wentBack);
});

test('sealing, a lost segment and a trim raise no alarm', async () => {
  const partition = await partitionWith(1, 2, 3, 4, 5, 6, 7);
  const tokens = await tokensOf(partition);
  await partition.seal('s', 2);
  const { id, streamId } = await partition.seal('s', 4);
  await partition.release();
  await expectToPass(partition, tokens);
  partition.lacking.add(id);
  partition.run({ type: 'lose-segment', streamId, id });
  await expectToPass(partition, [...tokens, ...(await tokensOf(partition))]);
  partition.run({ type: 'set-first-seq', streamId, firstSeq: 12 });
  await expectToPass(partition, tokens.slice(11));
});

test('a reset of append times raises no alarm', async () => {
  const partition = await partitionWith(1, 9000, 9001);
  const tokens = await tokensOf(partition);
  for (const timeMs of [5000, 2000]) {
    partition.timeMs = baseMs + timeMs;
    partition.run({ type: 'reset-time', streamId: 1, callerTimeMs: 0 });
    expect(partition.view('s').lastAppendMs).toBe(baseMs + timeMs);
    tokens.push(...(await tokensOf(partition)));
    await expectToPass(partition, tokens);
  }
});

test('a stamp that an earlier release has copied into a later token raises no alarm', async () => {
  const partition = await partitionWith(1, 2, 3);
  const { stamp } = parsePageToken(await tokenAt(partition, 2), 's', crc);
  expect(stamp).toBeGreaterThan(0);
  const copied = { direction: 'forward', seq: 4, boundSeq: stamp } as ReadPosition;
  await expectToPass(partition, [encodePageToken(partition.view('s'), copied, crc)]);
});

test('a token is refused where an append time that is ahead of the clock gives both histories the same times', async () => {
  const token = await tokenAt(await partitionWith(100, 1), 4);
  const backup = await partitionWith(100);
  // A node that starts again writes an entry of its own.
  backup.create('other');
  await append(backup, 2);
  expect(backup.view('s').lastAppendMs).toBe(baseMs + 100);
  await expect(read(backup, token)).rejects.toMatchObject(wentBack);
});
