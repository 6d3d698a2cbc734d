/**
 * A partition's streams in memory, in two versions: as applied, and as published to readers. Readers see a stream only
 * as of the last `publish`, because until then the effects are not in the store.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asSeq } from '../../../lib/base/ids.js';
import { stateStreamOf, topicOfStream } from '../../../lib/base/shards.js';
import type { StateTransaction } from '../../../lib/base/state-machine.js';
import { forkSeqOf } from '../common/fork.js';
import { isOfPartialTopic } from '../common/creation.js';
import { isRecovering } from '../common/recovery.js';
import { encodeStreamValue, type StreamValue } from '../format/index-values.js';
import { streamKey } from '../format/keys.js';
import type { StreamBounds, StreamView } from '../common/types.js';

/** A stream as apply sees and changes it. */
export type StreamState = { -readonly [Field in keyof StreamValue]: StreamValue[Field] } & {
  readonly id: number;
  timeResets: StreamView['timeResets'];
  erasures: StreamView['erasures'];
};

export class StreamTable {
  readonly #applyingById = new Map<number, StreamState>();
  readonly #applyingByName = new Map<string, StreamState>();
  readonly #changed = new Set<number>();
  readonly #publishedById = new Map<number, StreamView>();
  readonly #publishedByName = new Map<string, StreamView>();
  /** The published names, ascending by UTF-16 code units; undefined if they must be sorted again. */
  #sortedNames: string[] | undefined = [];
  /** The published names that fit the snapshots of a replicated state, by the name of the state's stream. */
  readonly #snapshotNames = new Map<string, Set<string>>();

  // Apply uses the following methods.

  get applyingCount(): number {
    return this.#applyingById.size;
  }

  applyingById(id: number): StreamState | undefined {
    return this.#applyingById.get(id);
  }

  applyingByName(name: string): StreamState | undefined {
    return this.#applyingByName.get(name);
  }

  add(state: StreamState): void {
    this.#applyingById.set(state.id, state);
    this.#applyingByName.set(state.name, state);
    this.#changed.add(state.id);
  }

  remove(state: StreamState): void {
    this.#applyingById.delete(state.id);
    this.#applyingByName.delete(state.name);
    this.#changed.add(state.id);
  }

  /** Marks a change that readers will see after the next `publish`. */
  changed(state: StreamState): void {
    this.#changed.add(state.id);
  }

  /** Notes a change and stores the stream. */
  store(state: StreamState, transaction: StateTransaction): void {
    this.#changed.add(state.id);
    transaction.putIndex(streamKey(state.id), encodeStreamValue(state));
  }

  // Readers use the following methods.

  /** Makes applied changes visible to readers, and returns the ids of the changed streams. */
  publish(): number[] {
    const ids = this.#show();
    this.#changed.clear();
    return ids;
  }

  /** After a load: readers see the loaded streams at once, and the next `publish` notifies the watchers. */
  publishLoaded(): void {
    this.#show();
  }

  #show(): number[] {
    const ids = [...this.#changed];
    for (const id of ids) {
      const state = this.#applyingById.get(id);
      if (state === undefined) this.#unpublish(id);
      else this.#publish(state);
    }
    return ids;
  }

  byId(id: number): StreamView | undefined {
    return this.#publishedById.get(id);
  }

  byName(name: string): StreamView | undefined {
    return this.#publishedByName.get(name);
  }

  hasSnapshotsOf(name: string): boolean {
    const names = this.#snapshotNames.get(name);
    return names !== undefined && [...names].some((each) => this.isSnapshots(each));
  }

  /** The client creates such a stream on purpose, with one shard, and after that of the state. */
  isSnapshots(name: string): boolean {
    const state = stateStreamOf(name);
    if (state === undefined || !this.#publishedByName.has(state)) return false;
    const view = this.#publishedByName.get(name);
    return view !== undefined && !view.isAutomatic && (view.sharding?.shardCount ?? 1) === 1;
  }

  get count(): number {
    return this.#publishedById.size;
  }

  views(): Iterable<StreamView> {
    return this.#publishedById.values();
  }

  /**
   * Returns the names, sorted by UTF-16 code units, the order of `<`. They are sorted lazily after streams were added
   * or removed.
   */
  sortedNames(): readonly string[] {
    this.#sortedNames ??= [...this.#publishedByName.keys()].sort();
    return this.#sortedNames;
  }

  clear(): void {
    this.#applyingById.clear();
    this.#applyingByName.clear();
    // Mark all published streams as changed, so that readers learn of those that a reopened store lacks (for now).
    for (const id of this.#publishedById.keys()) this.#changed.add(id);
  }

  #publish(state: StreamState): void {
    const view = viewOf(state);
    if (!this.#publishedByName.has(view.name)) this.#indexName(view.name, 'add');
    this.#publishedById.set(view.id, view);
    this.#publishedByName.set(view.name, view);
  }

  #unpublish(id: number): void {
    const view = this.#publishedById.get(id);
    if (view === undefined) return;
    this.#publishedById.delete(id);
    // The name may already belong to a re-created stream, if that one was published first.
    if (this.#publishedByName.get(view.name) !== view) return;
    this.#publishedByName.delete(view.name);
    this.#indexName(view.name, 'delete');
  }

  #indexName(name: string, change: 'add' | 'delete'): void {
    this.#sortedNames = undefined;
    const state = stateStreamOf(name);
    if (state === undefined) return;
    const names = this.#snapshotNames.get(state) ?? new Set<string>();
    names[change](name);
    if (names.size > 0) this.#snapshotNames.set(state, names);
    else this.#snapshotNames.delete(state);
  }
}

export function viewOf(state: StreamState): StreamView {
  return {
    id: state.id,
    name: state.name,
    epoch: state.epoch,
    forks: state.forks,
    config: state.config,
    fencingToken: state.fencingToken,
    firstSeq: asSeq(state.firstSeq),
    nextSeq: asSeq(state.nextSeq),
    storedBytes: state.bytesThrough - state.bytesBefore,
    bytesThrough: state.bytesThrough,
    createdMs: state.createdMs,
    lastAppendMs: state.lastAppendMs,
    timeResets: state.timeResets,
    erasures: state.erasures,
    producerCount: state.producerCount,
    sharding: state.sharding,
    isAutomatic: state.isAutomatic,
    isClosed: state.isClosed,
    isKeyed: state.isKeyed,
    recovery: state.recovery,
    topicUid: state.topicUid,
    askedShards: state.askedShards,
  };
}

/** Looks up published streams. The state machine implements it. */
export interface StreamLookup {
  streamByName(name: string): StreamView | undefined;
  /** This method also finds a stream that is being created or recovered. */
  ownerOfName?(name: string): StreamView | undefined;
  streamById(id: number): StreamView | undefined;
}

/** Returns whether the stream holds its name, and yet cannot be used: its topic is being created, deleted or recovered. */
export const isHidden = (stream: StreamView): boolean =>
  stream.sharding?.isDeleting === true || isOfPartialTopic(stream) || isRecovering(stream);

export function recoveryUnderWay(stream: string): string {
  const topic = topicOfStream(stream);
  return (
    `Topic ${JSON.stringify(topic)} is being recovered. If that was interrupted, the same \`logboom topic recover\` finishes it, ` +
    `and \`logboom topic delete ${topic}\` gives it up.`
  );
}

/** Returns the error for a stream for which `isHidden`. */
export function hiddenError(stream: StreamView): LogboomError {
  const { name, epoch, sharding } = stream;
  if (isOfPartialTopic(stream) && !sharding?.isDeleting) {
    const [topic, shards] = [
      topicOfStream(name),
      sharding?.plannedShards ? `${sharding.plannedShards} shards` : 'shards',
    ];
    const message =
      `Topic ${JSON.stringify(topic)} is being created, and appears when it has all its ${shards}. ` +
      `If it does not, \`logboom topic create ${topic} --if-not-exists\` shows why.`;
    return new LogboomError('STREAM_NOT_FOUND', message, { facts: { stream: name, creating_epoch: epoch } });
  }
  const message = sharding?.isDeleting
    ? `Topic ${JSON.stringify(name)} is being deleted. \`logboom topic delete ${name}\` waits for that, or shows what holds it up.`
    : recoveryUnderWay(name);
  return new LogboomError('STREAM_NOT_FOUND', message, { facts: { stream: name, deleting_epoch: epoch } });
}

/** @throws LogboomError STREAM_NOT_FOUND */
export function requireStream(streams: StreamLookup, name: string): StreamView {
  const stream = streams.streamByName(name) ?? streams.ownerOfName?.(name);
  if (stream !== undefined && isHidden(stream)) throw hiddenError(stream);
  if (stream !== undefined) return stream;
  throw new LogboomError('STREAM_NOT_FOUND', `There is no stream ${JSON.stringify(name)}; create it first.`, {
    facts: { stream: name },
  });
}

/** @throws LogboomError STREAM_EPOCH_MISMATCH */
export function requireEpoch(stream: StreamBounds, expectedEpoch: number | undefined): void {
  if (expectedEpoch === undefined || expectedEpoch === stream.epoch) return;
  throw otherEpoch(stream, `not the expected ${expectedEpoch}`, expectedEpoch);
}

/** Returns the error for a caller that saw another stream of this name, or this one before it was restored. */
export function otherEpoch(stream: StreamBounds, problem: string, epoch: number): LogboomError {
  const forkSeq = forkSeqOf(stream, epoch);
  const restored =
    forkSeq === undefined
      ? ''
      : ` It was restored from a snapshot or an old disk: the records of epoch ${epoch} below seq ${forkSeq} were kept, ` +
        'and later ones may be lost.';
  return new LogboomError(
    'STREAM_EPOCH_MISMATCH',
    `Stream ${JSON.stringify(stream.name)} has epoch ${stream.epoch}, ${problem}.${restored}`,
    {
      facts: {
        stream_epoch: stream.epoch,
        first_seq: stream.firstSeq,
        next_seq: stream.nextSeq,
        ...(forkSeq === undefined ? {} : { fork_seq: forkSeq }),
      },
    },
  );
}

/** @throws LogboomError STREAM_NOT_FOUND */
export function requireStreamById(streams: StreamLookup, streamId: number): StreamView {
  const stream = streams.streamById(streamId);
  if (stream !== undefined) return stream;
  throw new LogboomError('STREAM_NOT_FOUND', 'The stream was deleted.', { facts: { stream_id: streamId } });
}
