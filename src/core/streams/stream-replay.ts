/** Applies one stream's past entries again, in memory, to get back batches that the state store has deleted. */
import { joinBytes } from '../../lib/base/bytes.js';
import type { Lsn } from '../../lib/base/ids.js';
import type { IndexEntry, PastState, StateReader, StateTransaction } from '../../lib/base/state-machine.js';
import { decodeCommand } from './commands/codec.js';
import type { StreamsCommand } from './commands/commands.js';
import type { SealedSegment } from './common/types.js';
import { keyEndSeq, Keyspace, keyStreamId } from './format/keys.js';
import { decodeSegmentValue } from './format/segment-values.js';
import { encodeStoredHead } from './format/stored-records.js';
import type { BatchEntry } from './state/batch-index.js';
import { firstIndexWhere } from '../../lib/base/binary-search.js';
import { StreamsStateMachine } from './streams-state-machine.js';

/**
 * Returns a state that has only this stream, with the records values of its batches from `fromSeq` on. Other streams can
 * change its append times in rare cases, so the caller must check the result against a hash.
 *
 * @param pause is awaited now and then, to let other work run
 * @throws LogboomError as the sources of `past` do
 */
async function replayStream(
  past: PastState,
  { streamId, fromSeq }: { readonly streamId: number; readonly fromSeq: number },
  pause: () => Promise<unknown>,
): Promise<StateReader> {
  const state = new ReplayedState(past);
  for await (const entries of past.index) {
    for (const { key, value } of entries) if (isKeyOf(streamId, key)) state.putIndex(key, value);
  }
  const machine = new StreamsStateMachine();
  await machine.load(state);
  for await (const entries of past.commands) {
    for (const { lsn, data } of entries) {
      if (lsn !== streamId && !isCommandOf(streamId, decodeCommand(data).command)) continue;
      state.appliedLsn = lsn;
      const result = machine.apply(lsn, data, state);
      if (result.type === 'appended' && result.lastSeq < fromSeq) state.records.delete(lsn);
    }
    await pause();
  }
  return state;
}

/** Like `replayStream`, and also returns the segments of the range that the snapshot has, in ascending order. */
export async function replayRange(
  past: PastState,
  range: Pick<SealedSegment, 'streamId' | 'fromSeq' | 'toSeq'>,
  pause: () => Promise<unknown>,
): Promise<{ readonly state: StateReader; readonly archived: readonly SealedSegment[] }> {
  const archived: SealedSegment[] = [];
  const isInRange = ({ key }: IndexEntry): boolean =>
    key[0] === Keyspace.segment &&
    keyStreamId(key) === range.streamId &&
    keyEndSeq(key) > range.fromSeq &&
    keyEndSeq(key) <= range.toSeq;
  async function* index(): AsyncIterable<readonly IndexEntry[]> {
    for await (const entries of past.index) {
      for (const { value } of entries.filter(isInRange)) archived.push(decodeSegmentValue(value));
      yield entries;
    }
  }
  return { state: await replayStream({ ...past, index: index() }, range, pause), archived };
}

/** Returns the records value that the append at the batch's LSN has stored; undefined if the command is another one. */
export function replayAppend(data: Uint8Array, { firstSeq, appendTimeMs }: BatchEntry): Uint8Array | undefined {
  const { command } = decodeCommand(data);
  if (command.type !== 'append') return undefined;
  return joinBytes([encodeStoredHead(command, firstSeq, appendTimeMs), command.payload]);
}

function isKeyOf(streamId: number, key: Uint8Array): boolean {
  const [keyspace = 0] = key;
  if (keyspace === Keyspace.entryTime || keyspace === Keyspace.begunSegment) return true;
  return keyspace > Keyspace.entryTime && keyspace !== Keyspace.lastEpochs && keyStreamId(key) === streamId;
}

function isCommandOf(streamId: number, command: StreamsCommand): boolean {
  // The stream still exists, so this command was refused, perhaps because of a creation that is not replayed.
  if (command.type === 'delete-empty-topic') return false;
  if ('segment' in command) return command.segment.streamId === streamId;
  if (command.type === 'begin-epochs') return command.cuts.some((cut) => cut.streamId === streamId);
  return command.type === 'abort-segments' || ('streamId' in command && command.streamId === streamId);
}

/** Texts of one character for each byte sort as the bytes do. */
const textOf = (key: Uint8Array): string => String.fromCharCode(...key);

class ReplayedState implements StateReader, StateTransaction {
  appliedLsn: Lsn;
  readonly records = new Map<Lsn, Uint8Array>();
  readonly #past: PastState;
  readonly #index = new Map<string, IndexEntry>();
  #sortedKeys: string[] | undefined;

  constructor(past: PastState) {
    this.#past = past;
    this.appliedLsn = past.baseLsn;
  }

  getIndex(key: Uint8Array): Uint8Array | undefined {
    return this.#index.get(textOf(key))?.value;
  }

  /** The bytes are copied, because a view would keep its whole chunk or page of the log in memory. */
  putIndex(key: Uint8Array, value: Uint8Array): void {
    this.#index.set(textOf(key), { key: new Uint8Array(key), value: new Uint8Array(value) });
    this.#sortedKeys = undefined;
  }

  deleteIndex(key: Uint8Array): void {
    this.#index.delete(textOf(key));
    this.#sortedKeys = undefined;
  }

  putRecords(...parts: readonly Uint8Array[]): void {
    this.records.set(this.appliedLsn, joinBytes(parts));
  }

  scanIndex({ from, to, reverse = false, limit }: Parameters<StateReader['scanIndex']>[0]): Promise<IndexEntry[]> {
    const keys = (this.#sortedKeys ??= [...this.#index.keys()].sort());
    const indexOf = (key: string): number => firstIndexWhere(keys.length, (index) => (keys[index] as string) >= key);
    const low = indexOf(textOf(from));
    const high = indexOf(textOf(to));
    const found = reverse
      ? keys.slice(Math.max(low, high - limit), high).reverse()
      : keys.slice(low, Math.min(high, low + limit));
    return Promise.resolve(found.map((key) => this.#index.get(key) as IndexEntry));
  }

  async getRecords(lsns: readonly Lsn[]): Promise<(Uint8Array | undefined)[]> {
    const values: (Uint8Array | undefined)[] = [];
    for (const lsn of lsns) values.push(this.records.get(lsn) ?? (await this.#past.getRecords(lsn)));
    return values;
  }
}
