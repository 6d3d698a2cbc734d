import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import type { LogboomClient } from '../../../src/client/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { ErasureCoordinator } from '../../../src/services/erasure/removal/coordinator.js';
import { runHere } from '../../cli/command-runner.js';
import { erasuresEnd, moment, recordsOf, sealed, sealsPairs, startSite, write, type Site } from './site.js';
import { failSyncs, leaveChangesUnfinished } from '../../support/topic-changes.js';

/** Shows each record at its seq: `-` is a deleted one, `?` a lost one and `_` an erased one. */
async function seqsOf(client: LogboomClient, stream = 'web'): Promise<string> {
  const records = await recordsOf(client, stream === 'web' ? 'web#0' : stream);
  const letters = records.map(({ text, lost, erased }) => (lost ? '?' : erased ? '_' : text));
  return '-'.repeat(records[0]?.seq ?? 0) + letters.join('');
}

const whole = async (client: LogboomClient, stream: string): Promise<unknown[]> =>
  (await recordsOf(client, stream)).map(({ seq, text, labels, timestampNanos, appendTimeMs, producer }) => [
    ...[seq, text, labels, timestampNanos, appendTimeMs, producer],
  ]);

const deleteBefore = ({ client }: Site, seq: number): Promise<unknown> => client.streams.deleteBefore('web', seq);

async function interrupt({ client }: Site, beforeUnixMs: number): Promise<void> {
  const stop = new AbortController();
  const plan = await client.recovery.plan('web', { beforeUnixMs });
  await expect(client.recovery.run(plan, { signal: stop.signal, onProgress: () => stop.abort() })).rejects.toThrow();
}

async function expectSound({ client }: Site, partitions = 1): Promise<void> {
  for (let id = 1; id <= partitions; id += 1) {
    await client.cluster.createSnapshot(id);
    expect(await client.cluster.verifyPartition(id)).toMatchObject({ damaged: [] });
  }
}

test('a deleted topic comes back itself, hidden until it is whole, with its producers and a new epoch', async () => {
  const site = await startSite(sealsPairs, 2);
  const { client, node, snapshot, recover } = site;
  const settings = { retentionAgeMs: 86_400_000, time: 'auto', rateLimit: 10 ** 9 };
  await client.topics.update('web', { shards: 3, ...settings });
  await write(client, 'abcde');
  await write(client, 'xy', 'web#1');
  await client.append('web#1', [{ value: 'timed', timestampNanos: -5n, labels: { host: 'a' } }]);
  const checkpoint = { version: 1, set: [{ key: 'file', value: Buffer.alloc(20_000, 7) }] };
  const sent = { stream: 'web', producer: { id: 'job', epoch: 3, firstRecordNumber: 0 }, checkpoint };
  const send = () =>
    node.api.call('Append', { ...sent, checkpointedBatch: { records: Buffer.from([10, 3, 10, 1, 102]) } }, {});
  const first = await send();
  await deleteBefore(site, 1);
  await sealed(client, 3);
  const names = ['web#0', 'web#1', 'web#2'];
  const original = await Promise.all(names.map((name) => whole(client, name)));
  const { epoch, createdMs, storedBytes } = await client.streams.get('web');
  const { nextPageToken: pageToken } = await node.api.call('Read', { stream: 'web', limit: 2 }, {});
  const beforeMs = await snapshot();
  await client.topics.delete('web');

  expect(await recover(0, beforeMs, '--dry-run')).toMatch(/8 records[^]*web comes back itself/);
  await interrupt(site, beforeMs);
  for (const use of [() => recordsOf(client, 'web#1'), () => write(client, 'z'), () => client.topics.get('web')])
    await expect(use()).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND', message: /is being recovered/ });
  await expect(node.api.call('CreateTopic', { name: 'web', ifNotExists: true }, {})).rejects.toThrow('being recovered');
  expect((await runHere(['topic', 'list', '--address', node.addresses.grpc])).text).toContain('(recovering)');
  await snapshot();
  await Promise.all([recover(0, beforeMs), recover(0, beforeMs)]);
  expect(JSON.parse(await recover(0, beforeMs, '-o', 'json'))).toMatchObject({ plan: { copied_records: 8 } });

  expect(await Promise.all(names.map((name) => whole(client, name)))).toEqual(original);
  expect(await client.topics.get('web')).toMatchObject({ shardCount: 3, ...settings });
  expect(await client.streams.get('web')).toMatchObject({ createdMs, storedBytes, firstSeq: 1, producerCount: 1 });
  const { epochs } = await node.api.call('GetStream', { name: 'web' }, {});
  expect(epochs).toMatchObject([{ epoch, endSeq: 6 }, { endSeq: 6 }]);
  expect((await node.api.call('Read', { stream: 'web', pageToken }, {})).batches[0]).toMatchObject({ firstSeq: 3 });
  expect(await send()).toMatchObject({ repeated: true, firstSeq: 5, appendTimeUnixMs: first.appendTimeUnixMs });
  const read = await node.api.call('ReadCheckpoint', { stream: 'web', producerId: 'job' }, {});
  expect(read).toMatchObject({ version: 1, epoch: 3, nextRecordNumber: 1, entries: checkpoint.set });
  expect((await client.search.page('{topic="web"} |= "c"')).hits).toMatchObject([{ text: 'c', seq: 2 }]);
  await write(client, 'g');
  expect(await seqsOf(client)).toBe('-bcdefg');
  await expectSound(site, 2);
});

test('a deleted front returns to its seqs, also out of a file that is still there, and the epoch stays', async () => {
  const site = await startSite(sealsPairs);
  const { client, snapshot, recover } = site;
  await write(client, 'abcdefg');
  await sealed(client, 6);
  const { epoch, storedBytes } = await client.streams.get('web');
  const beforeMs = await snapshot();
  for (const seq of [3, 7, 4]) {
    await deleteBefore(site, seq);
    expect(await recover(0, beforeMs)).toContain(`recovered ${seq} records`);
    expect(await seqsOf(client)).toBe('abcdefg');
    expect(await client.streams.get('web')).toMatchObject({ epoch, storedBytes });
    expect((await client.search.page('{topic="web"}')).hits).toHaveLength(7);
    await expectSound(site);
  }
  expect(await recover(0, beforeMs)).toContain('recovered 0 records');
});

test('records that no snapshot has keep their seqs as lost ones', async () => {
  const site = await startSite();
  const { client, snapshot, recover } = site;
  for (const [firstRecordNumber, text] of ['a', 'b'].entries())
    await client.append('web', [text], { producer: { id: 'job', firstRecordNumber } });
  const beforeMs = await snapshot();
  await write(client, 'cde');
  await deleteBefore(site, 3);
  await snapshot();
  await write(client, 'fg');
  await deleteBefore(site, 6);
  expect(await recover(0, beforeMs)).toMatch(/1 record of web from seq 2[^]*from seq 5[^]*keep their seqs as lost/);
  expect(await seqsOf(client)).toBe('ab?de?g');
  const repeat = await client.append('web', ['a'], { producer: { id: 'job', firstRecordNumber: 0 } });
  expect(repeat).toMatchObject({ repeated: true, firstSeq: 0 });
  await expectSound(site);
});

test.each(['the topic', 'its front'])(
  'damage to %s costs its own records, until the objects are back',
  async (what) => {
    const site = await startSite(sealsPairs);
    const { client, snapshot, recover, objects } = site;
    for (const [at, pair] of ['ab', 'cd', 'ef', 'gh', 'ij'].entries()) {
      await write(client, pair);
      await sealed(client, 2 * at + 2);
    }
    const beforeMs = await snapshot();
    const saved = objects('segments').map((file) => ({ file, bytes: readFileSync(file) }));
    const putBack = (at: number): void => writeFileSync(saved[at]!.file, saved[at]!.bytes);
    await (what === 'the topic' ? client.topics.delete('web') : deleteBefore(site, 10));
    for (const at of [1, 2, 3]) rmSync(saved[at]!.file);
    writeFileSync(saved[4]!.file, Buffer.alloc(saved[4]!.bytes.length));
    expect(await recover(1, beforeMs)).toContain('put them back');
    expect(await seqsOf(client)).toBe('ab????????');
    await expectSound(site);
    putBack(2);
    await recover(1, beforeMs);
    expect(await seqsOf(client)).toBe('ab??ef????');
    await expectSound(site);
    for (const at of [1, 3, 4]) putBack(at);
    await recover(0, beforeMs);
    expect(await seqsOf(client)).toBe('abcdefghij');
    await expectSound(site);
  },
);

test('the time cuts the stream, and what came later can follow as copies, once', async () => {
  const { client, node, snapshot, recover, texts } = await startSite();
  await write(client, 'a');
  const earlyMs = await moment();
  await write(client, 'b');
  const lateMs = await snapshot();
  await client.topics.delete('web');
  expect(await recover(0, earlyMs)).toContain('their seqs will be used again');
  expect((await node.api.call('GetStream', { name: 'web' }, {})).epochs[0]).toMatchObject({ endSeq: 1 });
  await write(client, 'X');
  const forkedMs = await snapshot();
  expect(await recover(0, lateMs)).toContain('groups and exports get them again');
  await recover(0, lateMs);
  expect(await texts()).toBe('aXb');
  // Seq 1 names two records, one in each epoch.
  for (const [into, times] of Object.entries({ one: [lateMs, forkedMs], other: [forkedMs, lateMs] }))
    for (const timeMs of times) expect(await recover(0, timeMs, '--into', into)).not.toContain('twice');
  expect([await texts('one'), await texts('other')]).toEqual(['abX', 'aXb']);
});

test('a topic that is deleted and recovered again and again keeps every position', async () => {
  const { client, snapshot, recover } = await startSite();
  const times: number[] = [];
  for (const letter of 'abc') {
    await write(client, letter);
    times.push(await snapshot());
    await client.topics.delete('web');
    expect(await recover(0, times.at(-1)!)).not.toMatch(/not found|finds those|warning/);
  }
  for (const beforeMs of times) expect(await recover(0, beforeMs)).toContain('recovered 0 records');
  expect(await seqsOf(client)).toBe('abc');
});

test('an empty topic of the name gives way, and keeps only the settings that somebody has chosen', async () => {
  const { client, snapshot, recover } = await startSite({}, 2);
  await client.topics.update('web', { shards: 2, keepAll: true });
  await write(client, 'a');
  await write(client, 'b', 'web#1');
  const beforeMs = await snapshot();
  for (const [create, settings] of [
    [() => client.topics.ensure('web'), { keepAll: true }],
    [
      () => client.topics.create('web', { shards: 3, retentionAgeMs: 10 ** 9 }),
      { shardCount: 3, retentionAgeMs: 10 ** 9 },
    ],
  ] as const) {
    await client.topics.delete('web');
    await create();
    expect(await recover(0, beforeMs)).toContain('comes back itself');
    expect([await seqsOf(client), await seqsOf(client, 'web#1')]).toEqual(['a', 'b']);
    expect((await client.topics.get('web')).shards[1]).toMatchObject({ ...settings, shardCount: 0 });
  }
});

test('an interrupted deletion is finished first, and an interrupted recovery can be given up', async () => {
  const site = await startSite();
  const { client, snapshot, recover } = site;
  await client.topics.update('web', { shards: 2, protected: true });
  await write(client, 'a', 'web#1');
  const beforeMs = await snapshot();
  await client.topics.update('web', { protected: false });
  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('INVALID_ARGUMENT', 'cut'));
  await expect(client.topics.delete('web')).rejects.toThrow('is not finished');
  mend();
  await interrupt(site, beforeMs);
  await expect(client.erasures.purge(['web'])).rejects.toThrow('logboom topic delete web');
  await client.topics.delete('web');
  for await (const { name } of client.streams.list({ prefix: 'web' })) expect.fail(`${name} is left`);
  await recover(0, beforeMs);
  expect(await seqsOf(client, 'web#1')).toBe('a');
  expect(await client.topics.get('web')).toMatchObject({ protected: true });
});

test('tiered history passes through the disk, and leaves it again', async () => {
  const { client, snapshot, recover } = await startSite(sealsPairs);
  await client.topics.update('web', { localBytes: 1 });
  await write(client, 'abcdef');
  await sealed(client, 6);
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  await recover(0, beforeMs);
  await snapshot();
  await expect.poll(async () => (await client.streams.get('web')).diskBytes).toBe(0);
  expect(await seqsOf(client)).toBe('abcdef');
});

test('erased records stay erased, and an open erasure holds up only the topics that it concerns', async () => {
  const site = await startSite({}, 2);
  const { client, snapshot, recover } = site;
  const { partition } = await client.streams.get('web');
  const others = await Promise.all(['chat', 'mail', 'talk', 'post'].map((name) => client.topics.create(name)));
  const other = others.find(({ shards }) => shards[0]?.partition !== partition)!.name;
  await write(client, 'aXb');
  await write(client, 'Y', other);
  const beforeMs = await snapshot();
  const hold = vi.spyOn(ErasureCoordinator.prototype, 'round').mockResolvedValue();
  onTestFinished(() => hold.mockRestore());
  const { id } = await client.erasures.erase('{} |= "X"');
  await client.topics.delete('web');
  expect(await recover(1, beforeMs, '--despite-erasures')).toContain(`erasure ${id} is removing records of the topic`);
  hold.mockRestore();
  await erasuresEnd(client);

  await client.topics.create('web');
  await write(client, 'aXb');
  await client.erasures.erase('{} |= "X"');
  await erasuresEnd(client);
  const stuck = vi.spyOn(ErasureCoordinator.prototype, 'round').mockResolvedValue();
  onTestFinished(() => stuck.mockRestore());
  await client.erasures.erase(`{topic="${other}"} |= "Y"`);
  const laterMs = await snapshot();
  await client.topics.delete('web');
  await recover(0, laterMs, '--despite-erasures');
  expect(await seqsOf(client)).toBe('a_b');
});

test('an erasure during a recovery is named when that is resumed, also if only its last step is left', async () => {
  const site = await startSite();
  const { client, snapshot, recover } = site;
  await write(client, 'X');
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  await interrupt(site, beforeMs);
  await client.topics.create('other');
  const { id } = await client.erasures.erase('{} |= "X"');
  await erasuresEnd(client);
  expect(await recover(1, beforeMs)).toContain(`erasure ${id} may not have searched`);
  expect(await recover(0, beforeMs, '--despite-erasures')).toContain(`repeat erasure ${id} on web`);
});

test('copies are refused where they would give wrong answers, and a stream without records still has its seqs', async () => {
  const site = await startSite();
  const { client, snapshot, recover } = site;
  await write(client, 'ab');
  await client.topics.create(snapshotStreamOf('web', 'v1'));
  const beforeMs = await snapshot();
  await deleteBefore(site, 2);
  const trimmedMs = await snapshot();
  await client.topics.delete('web');
  await client.topics.create('web', { keepAll: true });
  await write(client, 'N');
  expect(await recover(1, beforeMs)).toContain('web holds a replicated state');
  await client.topics.delete(snapshotStreamOf('web', 'v1'));
  expect(await recover(1, beforeMs)).toContain('web is a compacted topic');
  await client.topics.delete('web');
  await recover(0, trimmedMs);
  expect(await client.streams.get('web')).toMatchObject({ firstSeq: 2, nextSeq: 2 });
  await recover(0, beforeMs);
  expect(await seqsOf(client)).toBe('ab');
});

test('a recovery whose snapshots an erasure of another topic has deleted keeps what it has put back', async () => {
  const site = await startSite(sealsPairs);
  const { client, node, snapshot, recover } = site;
  await client.topics.update('web', { shards: 2 });
  await write(client, 'ab');
  await sealed(client, 2);
  await client.append('web', ['c'], { producer: { id: 'job', firstRecordNumber: 0 } });
  await client.append('web#1', ['x']);
  await client.streams.deleteBefore('web#1', 1);
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  await interrupt(site, beforeMs);
  await client.topics.create('other');
  await write(client, 'X', 'other');
  const erased = await runHere(['erase', '{} |= "X"', '--yes', '--address', node.addresses.grpc]);
  expect(erased.errors).toContain('web is being recovered, and is not searched');
  await erasuresEnd(client);
  expect(await recover(0, beforeMs, '--despite-erasures')).toContain('web may stay without its older records');
  expect(await seqsOf(client)).toBe('--c');
  expect((await client.topics.get('web')).shards).toMatchObject([{ producerCount: 1 }, { nextSeq: 1 }]);
});

test('a run that is interrupted between two shards resumes, and no request stores a bad setting', async () => {
  const { client, node, snapshot, recover } = await startSite();
  await client.topics.update('web', { shards: 2, retentionAgeMs: 60_000 });
  await write(client, 'a');
  await write(client, 'x', 'web#1');
  await client.streams.deleteBefore('web#1', 1);
  const beforeUnixMs = await snapshot();
  await client.topics.delete('web');
  const { streams, config, shardCount } = await client.recovery.plan('web', { beforeUnixMs });
  const begin = (settings: object) =>
    node.api.call(
      'RecoverStreams',
      { topic: 'web', streams: streams.slice(0, 1), config: { ...config, ...settings }, shardCount },
      {},
    );
  await expect(begin({ time: 'auto', timeZone: 'x'.repeat(70_000) })).rejects.toMatchObject({
    reason: 'INVALID_ARGUMENT',
  });
  await begin({ retentionAgeMs: 0 });
  await recover(0, beforeUnixMs);
  expect((await client.topics.get('web')).shards).toMatchObject([{ nextSeq: 1 }, { nextSeq: 1, retentionAgeMs: 0 }]);
});

test('producers go back to the time with their stream, unless a checkpoint reaches across it', async () => {
  const { client, node, snapshot, recover } = await startSite(sealsPairs);
  await client.topics.update('web', { shards: 2 });
  const send = (stream: string, id: string, number: number, hasCheckpoint = false) => {
    const batch = { records: Buffer.from([10, 3, 10, 1, 97 + number]) };
    const checkpoint = { version: number + 1, set: [{ key: 'file', value: Buffer.of(number) }] };
    const content = hasCheckpoint ? { checkpointedBatch: batch, checkpoint } : { batch };
    return node.api.call('Append', { stream, producer: { id, firstRecordNumber: number }, ...content }, {});
  };
  await send('web', 'plain', 0);
  await send('web#1', 'agent', 0, true);
  const earlyMs = await moment();
  await send('web', 'later', 0, true);
  for (const number of [1, 2, 3]) await send('web', 'plain', number);
  await send('web#1', 'agent', 1, true);
  await sealed(client, 2);
  await snapshot();
  await client.topics.delete('web');
  expect(await recover(0, earlyMs)).toContain('later records come back too');
  expect([await seqsOf(client), await seqsOf(client, 'web#1')]).toEqual(['a', 'ab']);
  expect(await send('web', 'plain', 1)).toMatchObject({ firstSeq: 1, repeated: false });
  expect(await send('web', 'later', 0, true)).toMatchObject({ firstSeq: 2, repeated: false });
  expect(await send('web#1', 'agent', 1, true)).toMatchObject({ firstSeq: 1, repeated: true });
});
