import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { checkpointChange } from '../../../../src/lib/proto/hot-messages.js';
import { decodeCommand } from '../../../../src/core/streams/commands/codec.js';
import { Keyspace } from '../../../../src/core/streams/format/keys.js';
import {
  appendCommand,
  checkpointLimitsOf,
  encodeCommand,
  expiredProducers,
  nextPhysicalDeletion,
  readCheckpointPage,
  updateProducerCommand,
  verifyCheckpointChange,
} from '../../../../src/core/streams/index.js';
import type { AppendConditions, StreamsCommand, StreamsResult } from '../../../../src/core/streams/index.js';
import { asLsn } from '../../../../src/lib/base/ids.js';
import { rounds } from '../../../support/rounds.js';
import { MemoryTransaction } from '../support/memory-store.js';
import { TestPartition } from '../support/partition.js';
import { crc, textBatch } from '../support/records.js';

/** Undefined removes. */
type Edit = Readonly<Record<string, string | undefined>>;

interface Sent extends Pick<AppendConditions, 'expectedEpoch' | 'fencingToken'> {
  readonly id?: string;
  readonly epoch?: number;
  readonly first?: number;
  readonly records?: readonly string[];
  /** Without it there is no change. */
  readonly version?: number | undefined;
  readonly edit?: Edit;
}

async function commandOf(partition: TestPartition, sent: Sent): Promise<StreamsCommand> {
  const { id = 'p', epoch = 1, first = 0, records = [], version, edit = {}, ...more } = sent;
  const { limits } = partition;
  const pairs = Object.entries(edit);
  const set = pairs.flatMap(([key, value]) => (value === undefined ? [] : [{ key, value: Buffer.from(value) }]));
  const remove = pairs.flatMap(([key, value]) => (value === undefined ? [key] : []));
  const encoded = checkpointChange.encode({ version, set, remove });
  const change = version === undefined ? undefined : verifyCheckpointChange(encoded, 0, { crc32: crc, limits });
  const conditions = { producer: { id, epoch, firstRecordNumber: first }, ...more };
  return records.length === 0
    ? updateProducerCommand(partition.view('s'), conditions, limits, change)
    : appendCommand(partition.view('s'), await textBatch(records), conditions, limits, change);
}

const outcomeOf = (result: StreamsResult): string =>
  result.type === 'refused' ? result.reason : 'repeated' in result && result.repeated ? 'repeated' : 'done';

const send = async (partition: TestPartition, sent: Sent): Promise<string> =>
  outcomeOf(partition.run(await commandOf(partition, sent)));

interface Stored {
  epoch: number;
  nextRecordNumber: number;
  version: number;
  entries: Record<string, string>;
}

async function read(partition: TestPartition, id = 'p'): Promise<Stored | undefined> {
  const entries: Record<string, string> = {};
  for (let from: Uint8Array = new Uint8Array(0); ;) {
    const page = await readCheckpointPage(partition.store, partition.view('s'), id, from);
    if (page === undefined) return undefined;
    const { next, entries: found, ...head } = page;
    for (const { key, value } of found) entries[key] = Buffer.from(value).toString();
    if (next === undefined) return { ...head, entries };
    from = next;
  }
}

function withStream(options: ConstructorParameters<typeof TestPartition>[0] = {}): TestPartition {
  const partition = new TestPartition(options);
  partition.create('s');
  return partition;
}

const scan = ({ store }: TestPartition, from: number, to = from + 1) =>
  store.scanIndex({ from: Uint8Array.of(from), to: Uint8Array.of(to), limit: 1e6 });

/** What a snapshot would hold of checkpoints. */
async function livePieces(partition: TestPartition): Promise<number> {
  const view = await partition.machine.logicalView(partition.store);
  const stored = await scan(partition, Keyspace.checkpointPiece, Keyspace.droppedCheckpoint + 1);
  return stored.filter(({ key, value }) => view.isLive(key, value)).length;
}

test.each<[string, Sent, string]>([
  ['a version is skipped', { first: 2, version: 4 }, 'CHECKPOINT_MISMATCH'],
  ['new records bring an old version', { first: 2, records: ['c'], version: 2 }, 'CHECKPOINT_MISMATCH'],
  ['stored records bring a new version', { records: ['a', 'b'], epoch: 9, version: 3 }, 'CHECKPOINT_MISMATCH'],
  ['the latest version comes with other entries', { first: 2, version: 2 }, 'CHECKPOINT_MISMATCH'],
  ['a new run has not read the version', { first: 2, epoch: 2, version: 1 }, 'CHECKPOINT_MISMATCH'],
  ['it is ahead of its records', { first: 3, version: 3 }, 'PRODUCER_GAP'],
  ['its records conflict', { records: ['x', 'y'], version: 3 }, 'PRODUCER_CONFLICT'],
  ['its epoch is fenced', { first: 2, epoch: 0, version: 3 }, 'PRODUCER_FENCED'],
  ['its fencing token is wrong', { first: 2, version: 3, fencingToken: 'x' }, 'FENCING_TOKEN_MISMATCH'],
  ['its producer is one too many', { id: 'q', version: 1 }, 'PRODUCER_LIMIT_REACHED'],
  ['there would be too many entries', { first: 2, version: 3, edit: { x: '', y: '' } }, 'CHECKPOINT_TOO_LARGE'],
  [
    'there would be too many bytes',
    { first: 2, records: ['c'], version: 3, edit: { x: '12345678' } },
    'CHECKPOINT_TOO_LARGE',
  ],
  ['it is a late duplicate', { first: 2, version: 1 }, 'repeated'],
  ['its records are a late duplicate', { records: ['a', 'b'], version: 1 }, 'repeated'],
])('a change changes nothing when %s', async (_, sent, outcome) => {
  const partition = withStream({
    limits: { checkpointEntriesMax: 2, checkpointBytesMax: 10, producersPerStreamMax: 1 },
  });
  await send(partition, { records: ['a', 'b'], version: 1, edit: { k: '1' } });
  await send(partition, { first: 2, version: 2, edit: { k: '2' } });
  const before = partition.store.dump();
  partition.timeMs += 1;
  expect(await send(partition, { edit: { k: 'stale' }, ...sent })).toBe(outcome);
  expect(partition.store.dump()).toEqual(before);
});

test('a restore refuses what a running producer has on its way, and keeps the checkpoint', async () => {
  const partition = withStream();
  const { id, epoch: expectedEpoch } = partition.view('s');
  await send(partition, { version: 1, edit: { k: '1' } });
  const onItsWay = await commandOf(partition, { version: 2, expectedEpoch });
  const transaction = new MemoryTransaction(partition.store);
  transaction.lsn = asLsn(partition.log.push(new Uint8Array(0)));
  partition.machine.fork(transaction.lsn, [id], 12_345, transaction);
  transaction.commit();
  expect(partition.run(onItsWay)).toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH', facts: { fork_seq: 0 } });
  expect(await read(partition)).toMatchObject({ version: 1, entries: { k: '1' } });
});

test('a producer without records expires when it was idle for long enough, and its entries go in steps', async () => {
  const partition = withStream({ limits: { producerIdleMs: 1000 } });
  const expired = async () =>
    (await expiredProducers(partition.store, partition.view('s'), partition.timeMs, partition.limits)).command;
  await send(partition, { version: 1, edit: Object.fromEntries(Array.from({ length: 20 }, (_, key) => [key, 'v'])) });
  for (const sent of [{ version: 2 }, { epoch: 2 }]) {
    partition.timeMs += 999;
    expect(await expired()).toBeUndefined();
    await send(partition, sent);
  }
  partition.timeMs += 999;
  expect(await expired()).toBeUndefined();
  partition.timeMs += 1;
  const persistedLsn = partition.store.appliedLsn;
  expect(partition.run((await expired())!)).toEqual({ type: 'producers-dropped', count: 1 });
  expect(await livePieces(partition)).toBe(0);
  expect(await nextPhysicalDeletion(partition.machine, partition.store, { persistedLsn })).toBeUndefined();

  await send(partition, { version: 1, edit: { again: 'v' } });
  await partition.restart();
  expect(await partition.clear(7)).toBe(3);
  expect(await scan(partition, Keyspace.checkpointPiece, Keyspace.droppedCheckpoint + 1)).toHaveLength(1);
  expect((await read(partition))?.entries).toEqual({ again: 'v' });
});

test('the largest entries are set, read and removed one by one, but not in one write that the index could not take', async () => {
  const partition = withStream({ limits: { recordBytesMax: 2 ** 24, batchBytesMax: 2 ** 24 } });
  const { keyBytes, valueBytes } = checkpointLimitsOf(partition.limits);
  const [a, b, c] = ['a'.repeat(keyBytes), 'b'.repeat(keyBytes), 'c'.repeat(keyBytes)];
  const large = 'x'.repeat(valueBytes);
  expect(await send(partition, { version: 1, edit: { [a]: large, [b]: large } })).toBe('CHECKPOINT_TOO_LARGE');
  for (const [index, key] of [a, b, c].entries()) await send(partition, { version: index + 1, edit: { [key]: large } });
  expect(Object.values((await read(partition))!.entries).map((each) => each === large)).toEqual([true, true, true]);
  const removal = { [a]: undefined, [b]: undefined };
  expect(await send(partition, { version: 4, edit: { ...removal, [c]: undefined } })).toBe('CHECKPOINT_TOO_LARGE');
  expect(await send(partition, { version: 4, edit: removal })).toBe('done');
});

test('commands and stored entries are those of the golden file, and need feature level 2', async () => {
  const partition = withStream();
  const commands = [
    await commandOf(partition, { epoch: 7 }),
    await commandOf(partition, { epoch: 7, records: ['a'], version: 1, edit: { 'k-ü': 'v', gone: '' } }),
    await commandOf(partition, { epoch: 7, first: 1, version: 2, edit: { gone: undefined } }),
  ];
  expect(partition.group(commands).map(outcomeOf)).toEqual(['done', 'done', 'done']);
  const log = partition.log.slice(1).map((entry) => Buffer.from(entry).toString('hex'));
  const entriesOf = (...prefixes: string[]) =>
    partition.store.dump().filter((each) => prefixes.includes(each.slice(0, 2)));
  const stored = entriesOf('13', '18');
  const streamId = partition.view('s').id;
  partition.run({ type: 'set-first-seq', streamId, firstSeq: 1 });
  partition.run({ type: 'drop-producers', streamId, producerIds: ['p'], idleMs: 0 });
  const golden = JSON.parse(readFileSync(new URL('../golden/checkpoints.json', import.meta.url), 'utf8')) as {
    log: string[];
  };
  expect({ log, stored, dropped: entriesOf('19') }).toEqual(golden);
  const stamp = { timeMs: partition.timeMs, featureLevel: 2 };
  for (const entry of golden.log) {
    const { command } = decodeCommand(Buffer.from(entry, 'hex'));
    expect(Buffer.from(encodeCommand(command, stamp)).toString('hex')).toBe(entry);
    expect(() => encodeCommand(command, { ...stamp, featureLevel: 1 })).toThrow(/needs feature level 2/);
  }
});

const limits = { checkpointEntriesMax: 3, checkpointBytesMax: 30_000 };
const value = fc.option(fc.constantFrom(0, 1, 200, 8191, 8192, 8193, 16_384, 20_000), { nil: undefined });
const step = fc.record({
  kind: fc.constantFrom(
    'change',
    'change',
    'change',
    'plain',
    'late',
    'fence',
    'expire',
    'recreate',
    'restart',
    'clear',
  ),
  id: fc.constantFrom('p', 'q'),
  count: fc.nat({ max: 2 }),
  sizes: fc.dictionary(fc.constantFrom('a', 'a\0', 'ab', 'ü'), value, { noNullPrototype: true }),
  choice: fc.nat(),
});

test('checkpoints are those of a naive model, through duplicates, fences, expiry, deletion and restarts', async () => {
  const property = fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 40, size: 'max' }), async (steps) => {
    const partition = withStream({ limits, producersCachedMax: 1 });
    const model = new Map<string, Stored>();
    let sent: StreamsCommand[] = [];
    for (const [index, { kind, id, count, sizes, choice }] of steps.entries()) {
      const streamId = partition.view('s').id;
      const before = model.get(id) ?? { epoch: 0, nextRecordNumber: 0, version: 0, entries: {} };
      if (kind === 'restart') await partition.restart();
      else if (kind === 'clear') await partition.clear(2);
      else if (kind === 'late' && sent.length > 0) {
        expect(outcomeOf(partition.run(sent[choice % sent.length]!))).toMatch(/repeated|PRODUCER_FENCED/);
      } else if (kind === 'expire') {
        partition.run({ type: 'set-first-seq', streamId, firstSeq: partition.view('s').nextSeq });
        partition.run({ type: 'drop-producers', streamId, producerIds: [id], idleMs: 0 });
        model.delete(id);
        sent = [];
      } else if (kind === 'recreate') {
        partition.run({ type: 'delete-stream', streamId, expectedEpoch: undefined });
        partition.create('s');
        model.clear();
        sent = [];
      } else if (kind === 'fence') {
        expect(await send(partition, { id, epoch: before.epoch + 1 })).toBe('done');
        model.set(id, { ...before, epoch: before.epoch + 1 });
      } else {
        const isChange = kind === 'change';
        const records = Array.from({ length: isChange ? count : 1 }, () => `${index}`);
        const texts = Object.entries(sizes).map(([key, size]) => [
          key,
          size === undefined ? size : `${index}.`.repeat(size).slice(0, size),
        ]);
        const edit = isChange ? (Object.fromEntries(texts) as Edit) : {};
        const version = before.version + Number(isChange);
        const first = before.nextRecordNumber;
        const command = await commandOf(partition, {
          id,
          epoch: before.epoch,
          first,
          records,
          edit,
          version: isChange ? version : undefined,
        });
        const kept = Object.entries({ ...before.entries, ...edit }).filter(
          (pair): pair is [string, string] => pair[1] !== undefined,
        );
        const fits =
          kept.length <= limits.checkpointEntriesMax &&
          Buffer.byteLength(kept.flat().join('')) <= limits.checkpointBytesMax;
        expect(outcomeOf(partition.run(command))).toBe(fits ? 'done' : 'CHECKPOINT_TOO_LARGE');
        if (fits) {
          model.set(id, {
            ...before,
            version,
            nextRecordNumber: first + records.length,
            entries: Object.fromEntries(kept),
          });
          sent.push(command);
        }
      }
      for (const each of ['p', 'q']) expect(await read(partition, each)).toEqual(model.get(each));
    }
    const values = [...model.values()].flatMap(({ entries }) => Object.values(entries));
    const pieces = values.reduce((sum, { length }) => sum + Math.max(1, Math.ceil(length / 8192)), 0);
    expect(partition.view('s').producerCount).toBe(model.size);
    expect(await livePieces(partition)).toBe(pieces);
    await partition.clear(2);
    expect(await scan(partition, Keyspace.checkpointPiece, Keyspace.droppedCheckpoint + 1)).toHaveLength(pieces);
  });
  await fc.assert(property, { numRuns: rounds(40, 400) });
});
