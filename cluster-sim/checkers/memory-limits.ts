/** What a node holds in memory, against the limits that it is configured with: looked at now and then. */
import type { RaftStatus } from '../../src/core/raft/types.js';
import { memtableEntryCharge } from '../../src/core/state-store/common/ordered-store.js';
import { deletionEntryBytes } from '../../src/core/state-store/common/sealed-values.js';
import { defaultLinkOptions } from '../../src/core/transport/common/options.js';
import { entryFrameBytes } from '../../src/core/wal/frame.js';
import { largeCheckpointBytes } from '../clients/checkpoint-keepers.js';
import { indexMemtableBytesMax } from '../node-settings.js';
import { readsMax } from '../nodes/sized-options.js';
import type { NodeSettings, Plan } from '../plan.js';
import type { Verdict } from './verdict.js';
import { smallRecordLimits } from '../state/draw-state.js';

/** Beside the records of a command: its header, and what is counted for an entry in memory. */
const entryOverheadBytes = 1024;
/** What one change of a consumer group stores for a shard: its checkpoint, its lease and a generation. */
const groupShardBytes = 512;
/** A compaction stores all tokens at once, also those whose creation was never answered. */
const accessTableBytes = 16 * 1024;
/** What one evaluation stores at most: each of the profile's eight or so alerts takes about a kibibyte with its samples. */
const alertStateBytes = 8 * 1024;
const pieceBytes = 64 * 1024;
/** An append of one short record, as an entry. */
const smallEntryBytes = 90;
/** How much more than in a message such entries take in the log, where each has a frame. */
const framing = entryFrameBytes(smallEntryBytes) / smallEntryBytes;

/** Of a node whose process runs. */
export interface Held {
  readonly id: number;
  readonly settings: NodeSettings;
  /** What waits for the connection to one other node, at most. */
  readonly queuedBytes: number;
  /** How many deletions the sweeps of each partition have executed so far. */
  readonly swept: ReadonlyMap<number, number>;
  readonly manager: {
    readonly walMemory: { readonly pendingBytes: number; readonly cacheBytes: number };
    readonly replicas: readonly HeldReplica[];
  };
}

interface HeldReplica {
  readonly partitionId: number;
  readonly isLeader: boolean;
  readonly proposals: { readonly pending: { readonly bytes: number } };
  readonly reads: Readonly<Record<'linearizable' | 'bounded', { readonly waiting: number }>>;
  readonly processor: { readonly storeStats: { readonly dirtyBytes: number; readonly heldBytes: number } };
  readonly raftStatus: Pick<RaftStatus, 'progress'>;
}

/**
 * Limits are of what is let in: one more command, message or group of entries may come when there is a little room left. And what
 * a leader may send, a follower has to take: its own log has no say in it.
 */
export class MemoryLimits {
  readonly #verdict: Verdict;
  readonly #commandBytes: number;
  readonly #onFullReads: () => void;
  /** The map holds each replica's `swept` of the last look that found its held writes within their limit. */
  readonly #sweptBefore = new Map<string, number>();

  /** @param onFullReads told of a replica that takes no further reads */
  constructor(
    verdict: Verdict,
    { clients, membership, group, alerts, profile }: Plan,
    onFullReads: () => void = () => {},
  ) {
    this.#verdict = verdict;
    this.#onFullReads = onFullReads;
    const contentBytes = Math.max(
      clients.recordsMax * (clients.recordBytesMax + 100),
      (membership?.applicationStreams ?? 0) > 0 ? largeCheckpointBytes : 0,
      (group?.shardsMax ?? 0) * groupShardBytes,
      alerts ? alertStateBytes : 0,
      profile === 'access' ? accessTableBytes : 0,
      profile === 'state' ? smallRecordLimits.recordBytes : 0,
    );
    this.#commandBytes = contentBytes + entryOverheadBytes;
  }

  /** @param others settings of all nodes that may lead */
  look({ id, settings, queuedBytes, swept, manager }: Held, others: readonly NodeSettings[]): void {
    const { replicas, walMemory } = manager;
    const groupBytes = settings.groupEntriesMax * this.#commandBytes + indexMemtableBytesMax;
    let dirtyBytes = 0;
    for (const replica of replicas) {
      const { partitionId, proposals } = replica;
      const { storeStats } = replica.processor;
      const where = `node ${id}, partition ${partitionId}`;
      dirtyBytes += storeStats.dirtyBytes;
      this.#keeps(where, 'proposals', proposals.pending.bytes, settings.proposalBytesMax + this.#commandBytes);
      this.#lookAtHeldWrites(
        where,
        storeStats.heldBytes,
        settings.heldBytesMax + groupBytes,
        swept.get(partitionId) ?? 0,
      );
      this.#lookAtReads(where, replica);
      if (replica.isLeader) this.#lookAtFollowers(where, replica, settings);
    }
    const sentBytes = replicas.length * Math.max(...others.map((leader) => this.#sentBytesMax(leader)));
    const pendingMax = settings.segmentBytes / 4 + framing * sentBytes;
    this.#keeps(`node ${id}`, 'the log, to be written,', walMemory.pendingBytes, pendingMax);
    // What is not durable yet stays in memory, where a small entry counts for up to twice its own bytes.
    const cacheMax = 1.25 * settings.cacheBytes + pieceBytes + 2 * (settings.segmentBytes / 4 + sentBytes);
    this.#keeps(`node ${id}`, 'entries in memory', walMemory.cacheBytes, cacheMax);
    const dirtyMax = 2 * settings.dirtyBudgetBytes + replicas.length * (settings.heldBytesMax + groupBytes);
    this.#keeps(`node ${id}`, 'unflushed state', dirtyBytes, dirtyMax);
    // A real link lets go of what is beyond it; the simulated one counts messages alone.
    this.#keeps(`node ${id}`, 'messages that wait for a connection', queuedBytes, defaultLinkOptions.queueBytesMax);
  }

  /** A sweep removes its requests without waiting for room, so they count beyond the limit until they are written. */
  #lookAtHeldWrites(where: string, bytes: number, bytesMax: number, swept: number): void {
    if (bytes <= bytesMax) this.#sweptBefore.set(where, swept);
    const requests = swept - (this.#sweptBefore.get(where) ?? 0);
    this.#keeps(where, 'held writes', bytes, bytesMax + requests * memtableEntryCharge(deletionEntryBytes));
  }

  #lookAtReads(where: string, { reads }: HeldReplica): void {
    for (const kind of ['linearizable', 'bounded'] as const) {
      const count = reads[kind].waiting;
      if (count === readsMax) this.#onFullReads();
      this.#verdict.require(
        count <= readsMax,
        'memory-is-bounded',
        () => `${where}: ${count} ${kind} reads wait, at most ${readsMax} may`,
      );
    }
  }

  #lookAtFollowers(where: string, { raftStatus }: HeldReplica, settings: NodeSettings): void {
    for (const { replica, inflightMessages, inflightBytes } of raftStatus.progress) {
      this.#verdict.require(
        inflightMessages <= settings.inflightMessagesMax,
        'memory-is-bounded',
        () => `${where}: ${inflightMessages} messages are under way to replica ${replica}`,
      );
      this.#keeps(where, `messages to replica ${replica}`, inflightBytes, this.#sentBytesMax(settings));
    }
  }

  #sentBytesMax({ inflightBytesMax, messageBytesMax }: NodeSettings): number {
    return inflightBytesMax + messageBytesMax + this.#commandBytes;
  }

  #keeps(where: string, what: string, bytes: number, bytesMax: number): void {
    this.#verdict.require(
      bytes <= bytesMax,
      'memory-is-bounded',
      () => `${where}: ${what} take ${bytes} bytes, at most ${bytesMax} are possible`,
    );
  }
}
