/** Partitions go back to different moments. Each test loses a node, and looks at what the restore says and the new node does. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { runHere } from '../../cli/command-runner.js';
import { appendLines, definitionIn, linesIn } from '../../services/export/support.js';
import { append, callsOf, checkpointsOf, commitAlone, type Call } from '../../services/groups/support.js';
import { eventually } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { doubleSyncs, failSyncs, leaveChangesUnfinished } from '../../support/topic-changes.js';

interface Notice {
  readonly code: string;
  readonly subject: string;
  readonly what: string;
  readonly action: string;
}

interface Running {
  readonly call: Call;
  /** Answers all that the command printed. */
  readonly run: (...args: string[]) => Promise<string>;
  readonly stop: () => Promise<void>;
  /** The fields of the warnings that shards were taken in. */
  readonly takenIn: unknown[];
}

interface Scene extends Running {
  readonly root: string;
  /** Loses the node. `start` starts the restored one. */
  readonly restore: () => Promise<{ notices: Notice[]; text: string }>;
  readonly start: (...flags: string[]) => Promise<Running>;
}

/** Groups and exports are stored in partition 1, and so are the topics t and wide. web, held and out are in partition 2. */
async function scene(): Promise<Scene> {
  const root = await temporaryDirectory();
  const shared = [`--snapshots-repository=${root}/snapshots`, `--export-allowed-locations=${root}`];
  const start = async (directory: string, flags: readonly string[]): Promise<Running> => {
    const takenIn: unknown[] = [];
    const warn = (message: string, fields: unknown): void =>
      void (message.includes('taken in') && takenIn.push(fields));
    const logger: typeof noLogger = { ...noLogger, warn, child: () => logger };
    const { node, stop } = await startTestNode({
      directory,
      start: { logger },
      flags: [...shared, '--snapshots-automatic=false', ...flags],
    });
    const run = async (...args: string[]): Promise<string> => {
      const { text, errors } = await runHere(args, { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
      return text + errors;
    };
    return { call: callsOf(() => node.api), run, stop, takenIn };
  };
  const first = await start(`${root}/lost`, []);
  // A node serves before it has reached its repository.
  await eventually(() => first.call('ListSnapshots', { partition: 1 }));
  const restore: Scene['restore'] = async () => {
    await first.stop();
    const command = ['snapshot', 'restore', ...shared, '--partitions=2', '--wal-segment-bytes=32MiB'];
    const tried = await runHere([...command, `--data-dir=${root}/restored`, '--dry-run', '--output=json']);
    const { text, code } = await runHere([...command, `--data-dir=${root}/restored`]);
    expect(code).toBe(0);
    const { notices = [] } = JSON.parse(tried.text.split('\n')[0] ?? '') as { notices?: Notice[] };
    // The end of retention's delay depends on when the command ran.
    for (const { what, action } of notices)
      for (const part of [what.split(' from 2')[0], action]) expect(text).toContain(part);
    return { notices, text };
  };
  return { ...first, root, restore, start: (...flags) => start(`${root}/restored`, flags) };
}

const subjectsOf = (notices: readonly Notice[], code: string): string[] =>
  notices.filter((notice) => notice.code === code).map(({ subject }) => subject);

const firstSeqOf = async (call: Call, name: string): Promise<number | undefined> =>
  (await call('GetStream', { name })).stream?.firstSeq;

test('the partition of the groups is the older one: shards, held records and exported files are kept', async () => {
  const { call: before, root, restore, start } = await scene();
  await before('CreateTopic', { name: 't' });
  await before('CreateTopic', { name: 'grown' });
  await before('CreateTopic', { name: 'kept', shards: 2 });
  await before('CreateExport', { definition: definitionIn(root) });
  await appendLines(before, 't', 'kept', 2);
  await before('CreateSnapshot', { partition: 1 });

  await appendLines(before, 't', 'sent twice', 3);
  await before('FlushExport', { name: 'e' });
  await before('CreateTopic', { name: 'wide', shards: 2 });
  await before('UpdateTopic', { name: 'grown', shards: 2 });
  await before('CreateTopic', { name: 'web', shards: 2 });
  await before('DeleteTopic', { name: 'kept' });
  await before('CreateTopic', { name: 'kept', shards: 2 });
  for (const stream of ['wide#1', 'grown#1', 'kept#1']) await append(before, stream, 3);
  await before('CreateTopic', { name: 'held' });
  await append(before, 'held', 5);
  await before('ResetGroup', { group: 'g', topic: 'held', seq: 0 });
  await before('UpdateGroup', { group: 'g', hold: { topic: 'held', bytes: 1_000_000 } });
  await before('UpdateTopic', { name: 'held', retentionBytes: 150 });
  await before('CreateSnapshot', { partition: 2 });

  const { notices } = await restore();
  expect.soft(subjectsOf(notices, 'SHARD_ORPHANED')).toEqual(['grown#1', 'kept#1', 'wide#1']);
  expect.soft(subjectsOf(notices, 'SHARD_MISSING')).toEqual(['web#1']);
  expect.soft(subjectsOf(notices, 'RETENTION_DELAYED')).toEqual(['held']);
  expect.soft(subjectsOf(notices, 'EXPORT_ROLLED_BACK')).toEqual(['e']);

  const { call, run, stop, takenIn } = await start();
  doubleSyncs();
  await call('EnsureTopic', { name: 'wide' });
  for (const name of ['wide', 'grown', 'kept']) {
    const { topic } = await call('UpdateTopic', { name, shards: 2 });
    expect.soft(topic?.shards[1], name).toMatchObject({ firstSeq: 0, nextSeq: 3 });
  }
  // The shard is the topic's now, and goes with it.
  await call('DeleteTopic', { name: 'wide' });
  expect((await call('CreateTopic', { name: 'wide', shards: 2 })).topic?.shards[1]?.nextSeq).toBe(0);
  expect(takenIn).toMatchObject(['wide#1', 'grown#1', 'kept#1'].map((stream) => ({ stream, records: 3 })));

  // Retention has had its turn at `held` when it reaches a newer topic of the same partition.
  await call('CreateTopic', { name: 'out', config: { retentionBytes: 150 } });
  await append(call, 'out', 2);
  await expect.poll(() => firstSeqOf(call, 'out')).toBe(1);
  expect.soft(await firstSeqOf(call, 'held')).toBe(0);

  await appendLines(call, 't', 'sent twice', 3);
  const flushed = await run('export', 'flush', 'e');
  expect(linesIn(`${root}/e`)).toHaveLength(8);
  expect.soft(flushed).toContain('3 records that a restore undid');
  expect.soft(await run('export', 'describe', 'e')).toMatch(/a restore undid records 2 to 4, .* 000-[0-9a-f]{14}-\*/);
  expect(await run('sql', 'SELECT count(*) AS n FROM archive.e', '--output=json')).toContain('{"n":5}');
  await expect.poll(() => run('status')).toContain('3 records that a restore undid');

  await stop();
  const impatient = await start('--retention-after-restore-ms=0');
  await expect.poll(() => firstSeqOf(impatient.call, 'held')).toBe(4);
});

/** Leaves the topic marked, with all of its shards. */
async function beginDeletion(call: Call, name: string): Promise<void> {
  leaveChangesUnfinished();
  const mend = failSyncs(new LogboomError('QUEUE_FULL', 'no room'));
  try {
    await expect(call('DeleteTopic', { name })).rejects.toMatchObject({ reason: 'TOPIC_CHANGE_INTERRUPTED' });
  } finally {
    mend();
  }
}

test('a deletion that a snapshot has cut short spares the shard of a later topic, and one after the restore does not', async () => {
  const { call: before, restore, start } = await scene();
  for (const name of ['wide', 't', 'kept', 'web']) await before('CreateTopic', { name, shards: 2 });
  for (const stream of ['t#1', 'web#1']) await append(before, stream, 2);
  for (const name of ['wide', 't']) await beginDeletion(before, name);
  await before('CreateSnapshot', { partition: 1 });
  for (const name of ['kept', 'web']) await before('DeleteTopic', { name });
  for (const name of ['wide', 'kept', 'web']) await before('CreateTopic', { name, shards: 2 });
  for (const stream of ['wide#1', 'kept#1']) await append(before, stream, 3);
  await before('CreateSnapshot', { partition: 2 });

  const { notices, text } = await restore();
  expect.soft(subjectsOf(notices, 'SHARD_ORPHANED')).toEqual(['kept#1', 'web#1', 'wide#1']);
  expect.soft(text).toContain('shard kept#1 has 3 records of a later topic');
  expect.soft(text).toContain('shard web#1 has 2 records of an earlier topic, which was deleted');

  const { call } = await start();
  // The topic counts this shard of an earlier topic, so it takes appends that a stream which is not restored refuses.
  const topicEpoch = (await call('GetStream', { name: 'web' })).stream?.epoch;
  await append(call, 'web#1', 1, { topicEpoch });
  await call('CreateTopic', { name: 'new' });
  await expect(append(call, 'new', 1, { topicEpoch })).rejects.toThrow('send the records again');
  await call('DeleteStream', { name: 'web#1' });
  expect.soft((await call('UpdateTopic', { name: 'web', shards: 2 })).topic?.shards[1]?.nextSeq).toBe(0);
  await call('CreateTopic', { name: 'wide' });
  // A second sender has also begun to finish the deletion, and its request comes late.
  await call('SyncShard', { name: 'wide#1' });
  expect.soft((await call('UpdateTopic', { name: 'wide', shards: 2 })).topic?.shards[1]?.nextSeq).toBe(3);
  await beginDeletion(call, 'kept');
  for (const name of ['t', 'kept'])
    expect.soft((await call('CreateTopic', { name, shards: 2 })).topic?.shards[1]?.nextSeq, name).toBe(0);
});

test('the partition of the groups is the newer one: checkpoints that are ahead are reported', async () => {
  const { call: before, root, restore, start } = await scene();
  for (const name of ['t', 'web', 'out']) await before('CreateTopic', { name });
  for (const stream of ['t', 'web']) await append(before, stream, 2);
  await commitAlone(before, 'early', { topic: 't', nextSeq: 1 });
  await append(before, 'out', 1);
  await before('CreateSnapshot', { partition: 2 });

  await before('CreateTopic', { name: 'held' });
  await before('CreateExport', { definition: definitionIn(root, { topic: 'held' }) });
  for (const stream of ['web', 'held', 'out']) await append(before, stream, 3);
  await commitAlone(before, 'processor', { topic: 't', nextSeq: 2 });
  await commitAlone(before, 'reader', { topic: 'web', nextSeq: 5 });
  await commitAlone(before, 'latecomer', { topic: 'held', nextSeq: 3 });
  await before('CreateSnapshot', { partition: 1 });

  const { notices, text } = await restore();
  expect(subjectsOf(notices, 'GROUP_AHEAD_OF_OUTPUT')).toEqual(['latecomer', 'processor', 'reader']);
  expect(subjectsOf(notices, 'GROUP_AHEAD_OF_TOPIC')).toEqual(['latecomer', 'reader']);
  expect(subjectsOf(notices, 'TOPIC_LOST')).toEqual(['held']);
  expect(text).toContain('group reader had processed 3 records of web that are lost');
  expect(text).toContain('The topic counts as deleted, so SQL reads both copies');
  expect(text).toContain('If it wrote to a topic in partition 2, whose snapshot has no append that late, that output');
  expect(text).toContain('logboom group reset processor --to-time');

  const { call } = await start();
  await append(call, 'web', 4);
  expect(await checkpointsOf(call, 'reader')).toEqual([2]);
});

test('retentionForAll: auto holds in a cluster that was formed with it, and in no older or restored one', async () => {
  const root = await temporaryDirectory();
  const repository = `--snapshots-repository=${root}/snapshots`;
  let count = 0;
  const retentionIn = async (name: string, forAll: string): Promise<number | undefined> => {
    const flags = [repository, '--new-topics-retention-age-ms=1h', `--new-topics-retention-for-all=${forAll}`];
    const { node, stop } = await startTestNode({ directory: `${root}/${name}`, flags });
    const call = callsOf(() => node.api);
    const { topic } = await call('CreateTopic', { name: `t${count++}` });
    if (count === 1) for (const partition of [1, 2]) await eventually(() => call('CreateSnapshot', { partition }));
    await stop();
    return topic?.config?.retentionAgeMs;
  };
  expect(await retentionIn('old', 'false')).toBe(0);
  expect(await retentionIn('old', 'auto')).toBe(0);
  const restore = ['snapshot', 'restore', repository, '--partitions=2', '--wal-segment-bytes=32MiB'];
  expect(await runHere([...restore, `--data-dir=${root}/restored`])).toMatchObject({ code: 0 });
  expect(await retentionIn('restored', 'auto')).toBe(0);
  expect(await retentionIn('restored', 'true')).toBe(3_600_000);
  expect(await retentionIn('new', 'auto')).toBe(3_600_000);
  expect(await retentionIn('new', 'auto'), 'after a restart').toBe(3_600_000);
});
