/** Queued WAL writes: operations on partitions, and the chunks into which commit groups split them. */
import { assert } from '../../lib/base/assert.js';
import { asLsn, type Lsn, type PartitionId } from '../../lib/base/ids.js';
import type { ConfState, RaftEntry, HardState, LogStart } from '../raft/types.js';
import { arenaBytesOfEntry, type GroupEncoder } from './group-encoder.js';
import { bodyBytes, entryFrameBytes, frameBytes } from './frame.js';
import type { EntryIndex } from './entry-index.js';
import { initialState, type MutablePartitionState, withCommit } from './replay.js';
import type { WalSegment } from './segment.js';
import { entryPositionBytes, sectionHeadBytes, sectionOf, termRunBytes } from './segment-index.js';

export interface ChunkCost {
  /** An upper bound on the chunk's space in a segment: its frames, and their share of the footer. */
  readonly requiredBytes: number;
  readonly arenaBytes: number;
}

/** The part of a partition's log that operations update. */
export interface PartitionTarget {
  readonly partitionId: PartitionId;
  /** The state after the last frame that was encoded. The next segment begins with this state. */
  readonly written: MutablePartitionState;
  /** Whether this partition exists according to the frames encoded so far. */
  isWritten: boolean;
  /** The commit LSN as of the last operation that was encoded; `written.hardState.commit` follows it. */
  commitToWrite: Lsn;
  /** The index holds synced entries only, so a truncation removes entries from it only once the truncation is durable. */
  readonly index: EntryIndex;
  durableLsn: Lsn;
  pendingBytes: number;
  onOperationDurable(operation: Operation): void;
  onTrimDurable(lsn: Lsn): void;
  onResetDurable(lsn: Lsn): void;
}

/** The part of an operation that goes into one group. Frames are encoded in the order of the chunks. */
export interface OperationChunk extends ChunkCost {
  readonly operation: Operation;
  /** Whether this is the last chunk of its operation. */
  readonly last: boolean;
  readonly entries: number;
  encode(encoder: GroupEncoder): void;
  /** The group, which begins at `groupOffset`, is synced. */
  durable(segment: WalSegment, groupOffset: number): void;
}

export interface Operation {
  readonly partition: PartitionTarget;
  /** The operation's size for backpressure. */
  readonly bytes: number;
  /** False if the operation may wait for a group that another operation triggers. */
  readonly urgent: boolean;
  readonly onDurable: (() => void) | undefined;
  /** Returns the next chunk that fits, or undefined when none does. A chunk ends at about `softBytes`. */
  nextChunk(freeBytes: number, softBytes: number): OperationChunk | undefined;
}

/** Fixed overhead per operation that counts toward backpressure, in addition to its entries. */
export const operationBytes = 256;

/** A group may end with a hard state for the commit LSN of a partition. */
export const commitFrameBytes = frameBytes(bodyBytes.hardState);

/**
 * A write of hard state and entries. Each entry carries the commit LSN, capped at its own LSN. If the entries span two
 * groups and a crash loses the second, the recovered commit LSN therefore covers no entry that is missing or was about
 * to be overwritten.
 */
export class PersistOperation implements Operation {
  readonly partition: PartitionTarget;
  readonly bytes: number;
  readonly urgent: boolean;
  readonly onDurable: () => void;
  /** Entries above this LSN were replaced by a later operation before they became durable. */
  validThrough: Lsn;
  private readonly hardState: HardState | undefined;
  private readonly entries: readonly RaftEntry[];
  private hardStateTaken = false;
  private taken = 0;

  constructor(
    partition: PartitionTarget,
    hardState: HardState | undefined,
    entries: readonly RaftEntry[],
    options: { readonly urgent: boolean; readonly onDurable: () => void },
  ) {
    this.partition = partition;
    this.hardState = hardState;
    this.entries = entries;
    this.urgent = options.urgent;
    this.onDurable = options.onDurable;
    this.validThrough = entries.at(-1)?.lsn ?? asLsn(0);
    let bytes = operationBytes;
    for (const entry of entries) bytes += entryFrameBytes(entry.data.length);
    this.bytes = bytes;
  }

  nextChunk(freeBytes: number, softBytes: number): OperationChunk | undefined {
    const withHardState = !this.hardStateTaken;
    // Reserve space for the hard state now, and for a commit LSN at the end of the group.
    let requiredBytes = 2 * commitFrameBytes + sectionHeadBytes;
    let arenaBytes = 2 * commitFrameBytes;
    if (requiredBytes > freeBytes) return undefined;
    const from = this.taken;
    let to = from;
    for (; to < this.entries.length; to++) {
      const entry = this.entries[to] as RaftEntry;
      const newTerm = to === from || this.entries[to - 1]?.term !== entry.term;
      const frame = entryFrameBytes(entry.data.length);
      const grown = requiredBytes + frame + entryPositionBytes + (newTerm ? termRunBytes : 0);
      if (grown > freeBytes || (grown > softBytes && to > from)) break;
      requiredBytes = grown;
      arenaBytes += arenaBytesOfEntry(entry.data.length);
    }
    if (to === from && this.entries.length > 0) return undefined;
    this.taken = to;
    this.hardStateTaken = true;
    return new PersistChunk(this, withHardState ? this.hardState : undefined, this.entries.slice(from, to), {
      requiredBytes,
      arenaBytes,
      last: to === this.entries.length,
    });
  }
}

class PersistChunk implements OperationChunk {
  readonly operation: PersistOperation;
  readonly requiredBytes: number;
  readonly arenaBytes: number;
  readonly last: boolean;
  private readonly hardState: HardState | undefined;
  private readonly entryList: readonly RaftEntry[];
  private readonly offsets: number[] = [];

  constructor(
    operation: PersistOperation,
    hardState: HardState | undefined,
    entries: readonly RaftEntry[],
    cost: ChunkCost & { readonly last: boolean },
  ) {
    this.operation = operation;
    this.hardState = hardState;
    this.entryList = entries;
    this.requiredBytes = cost.requiredBytes;
    this.arenaBytes = cost.arenaBytes;
    this.last = cost.last;
  }

  get entries(): number {
    return this.entryList.length;
  }

  encode(encoder: GroupEncoder): void {
    const { partition } = this.operation;
    const { hardState } = this;
    const { written } = partition;
    if (hardState !== undefined) {
      const { term, vote } = written.hardState;
      if (hardState.term !== term || hardState.vote !== vote) {
        const safe = this.entryList[0] === undefined ? hardState.commit : this.entryList[0].lsn - 1;
        const commit = asLsn(Math.max(written.hardState.commit, Math.min(hardState.commit, safe)));
        written.hardState = { term: hardState.term, vote: hardState.vote, commit };
        encoder.hardState(partition.partitionId, written.hardState);
      }
      partition.commitToWrite = hardState.commit;
    }
    for (const entry of this.entryList) {
      const commit = asLsn(Math.max(written.hardState.commit, Math.min(partition.commitToWrite, entry.lsn)));
      this.offsets.push(encoder.entry(partition.partitionId, entry, commit));
      if (commit > written.hardState.commit) written.hardState = withCommit(written.hardState, commit);
      written.lastLsn = entry.lsn;
      written.lastTerm = entry.term;
    }
  }

  durable(segment: WalSegment, groupOffset: number): void {
    const { partition, validThrough } = this.operation;
    const [first] = this.entryList;
    const last = this.entryList.at(-1);
    if (first === undefined || last === undefined) return;
    const section = sectionOf(segment.index, partition.partitionId);
    this.entryList.forEach((entry, position) => {
      const offset = groupOffset + (this.offsets[position] as number);
      section.append(entry.lsn, entry.term, offset, entry.data.length);
    });
    partition.index.append(segment, section, first.lsn, last.lsn);
    const durableLsn = Math.min(last.lsn, validThrough);
    if (durableLsn > partition.durableLsn) partition.durableLsn = asLsn(durableLsn);
  }
}

/** An operation of one frame. */
abstract class SingleFrame implements Operation, OperationChunk {
  readonly partition: PartitionTarget;
  readonly onDurable: (() => void) | undefined;
  readonly bytes = operationBytes;
  readonly last = true;
  readonly entries = 0;
  abstract readonly urgent: boolean;
  abstract readonly arenaBytes: number;

  constructor(partition: PartitionTarget, onDurable: (() => void) | undefined) {
    this.partition = partition;
    this.onDurable = onDurable;
  }

  get operation(): Operation {
    return this;
  }

  get requiredBytes(): number {
    return this.arenaBytes + sectionHeadBytes;
  }

  nextChunk(freeBytes: number): OperationChunk | undefined {
    return this.requiredBytes <= freeBytes ? this : undefined;
  }

  abstract encode(encoder: GroupEncoder): void;
  abstract durable(segment: WalSegment): void;
}

export class TrimOperation extends SingleFrame {
  readonly urgent = false;
  private readonly start: LogStart;

  constructor(partition: PartitionTarget, start: LogStart) {
    super(partition, undefined);
    this.start = start;
  }

  get arenaBytes(): number {
    return frameBytes(bodyBytes.trimPoint(this.start.confState));
  }

  override encode(encoder: GroupEncoder): void {
    const { lsn, term, confState } = this.start;
    const { written, partitionId } = this.partition;
    assert(
      lsn <= written.lastLsn,
      () => `partition ${partitionId}: trim point ${lsn} above last LSN ${written.lastLsn}`,
    );
    Object.assign(written, { trimPoint: lsn, trimTerm: term, confState });
    encoder.trimPoint(partitionId, this.start);
  }

  override durable(): void {
    this.partition.onTrimDurable(this.start.lsn);
  }
}

export class CreateOperation extends SingleFrame {
  readonly urgent = true;
  private readonly confState: ConfState;

  constructor(partition: PartitionTarget, confState: ConfState, onDurable: () => void) {
    super(partition, onDurable);
    this.confState = confState;
  }

  get arenaBytes(): number {
    return frameBytes(bodyBytes.created(this.confState));
  }

  override encode(encoder: GroupEncoder): void {
    const { replicaId } = this.partition.written;
    Object.assign(this.partition.written, initialState(replicaId, this.confState));
    encoder.created(this.partition.partitionId, replicaId, this.confState);
    this.partition.isWritten = true;
  }

  override durable(segment: WalSegment): void {
    sectionOf(segment.index, this.partition.partitionId).forget();
  }
}

export class RemoveOperation extends SingleFrame {
  readonly urgent = true;
  readonly arenaBytes = frameBytes(bodyBytes.removed);

  override encode(encoder: GroupEncoder): void {
    encoder.removed(this.partition.partitionId);
    this.partition.isWritten = false;
  }

  override durable(segment: WalSegment): void {
    sectionOf(segment.index, this.partition.partitionId).forget();
    this.partition.index.clear();
  }
}

export class ResetOperation extends SingleFrame {
  readonly urgent = true;
  private readonly start: LogStart;
  private readonly hardState: HardState;

  constructor(partition: PartitionTarget, start: LogStart, hardState: HardState, onDurable: () => void) {
    super(partition, onDurable);
    this.start = start;
    this.hardState = hardState;
  }

  get arenaBytes(): number {
    return frameBytes(bodyBytes.reset(this.start.confState));
  }

  override encode(encoder: GroupEncoder): void {
    const { lsn, term, confState } = this.start;
    const { hardState, partition } = this;
    Object.assign(partition.written, {
      hardState,
      trimPoint: lsn,
      trimTerm: term,
      confState,
      lastLsn: lsn,
      lastTerm: term,
    });
    partition.commitToWrite = hardState.commit;
    encoder.reset(partition.partitionId, this.start, hardState);
  }

  override durable(segment: WalSegment): void {
    sectionOf(segment.index, this.partition.partitionId).forget();
    this.partition.index.clear();
    this.partition.onResetDurable(this.start.lsn);
  }
}
