/** Has other replicas read chunks of a large scan. The feed keeps the order: a share is one more chunk that is read ahead. */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import { methods } from '../../../lib/proto/methods.js';
import type { CallContext } from '../../../server/api/index.js';
import type { RemoteNode } from '../../../server/cluster/index.js';
import { boundsOf, pinnedShareOf, remoteFileOf, Shares, streamFieldsOf } from '../../query/for-services.js';
import type { LocalShard, Pace, Peers, PinnedShard, PlannedPart, QueryParts, Share } from '../../query/for-services.js';
import type { SeqRange } from '../../query/common/records.js';
import { recordsIn } from '../../query/for-any-thread.js';
import type { RowColumns, WantedColumns } from '../../query/for-tasks.js';
import type { ScanFilter } from '../common/messages.js';
import { decodeRows } from './aggregation-format.js';

export type SharingContext = Pick<CallContext, 'signal' | 'authorization' | 'deadlineUnixMs'>;

export interface FeedRequest {
  readonly shard: PinnedShard;
  readonly filter: Pick<ScanFilter, 'query' | 'time'>;
  readonly wanted: WantedColumns;
  readonly mayEndEarly: boolean;
}

/** The feed must call one of the two methods. */
export interface ChunkShare {
  readonly range: SeqRange;
  /** Waits for the chunk. Returns undefined if the range must be read anew. */
  take(): Promise<(SeqRange & { readonly rows: readonly RowColumns[] }) | undefined>;
  drop(): void;
}

interface Statement {
  readonly parts: QueryParts;
  readonly context: SharingContext;
  readonly shares: Shares;
  /** The number of each node's shares that were not yet taken. They hold memory here, so all scans count together. */
  readonly untaken: Map<NodeId, number>;
}

export class SharedReads {
  readonly #statement: Statement;

  constructor(parts: QueryParts, peers: Peers, context: SharingContext) {
    this.#statement = { parts, context, shares: new Shares(peers, context.signal), untaken: new Map() };
  }

  /** Returns undefined if no other replica could take a share. */
  scanOf(local: LocalShard, range: SeqRange, request: FeedRequest): SharedScan | undefined {
    const { parts, shares } = this.#statement;
    const partition = parts.services.router.partitionOf(request.shard.stream);
    if (shares.peersOf(partition, local.stream().id).length === 0) return undefined;
    return new SharedScan(this.#statement, { local, partition, range, request });
  }
}

interface Scan {
  readonly local: LocalShard;
  readonly partition: PartitionId;
  readonly range: SeqRange;
  readonly request: FeedRequest;
}

export class SharedScan {
  readonly #statement: Statement;
  readonly #scan: Scan;
  readonly #streamId: number;
  /** Only the time in which the statement waits for chunks counts. If DuckDB is slower than the feed, shares would not help. */
  #waitedMs = 0;
  #recordsDone = 0;
  #nextSeq: number;

  constructor(statement: Statement, scan: Scan) {
    this.#statement = statement;
    this.#scan = scan;
    this.#streamId = scan.local.stream().id;
    this.#nextSeq = scan.range.fromSeq;
  }

  /** A chunk joins segments only up to this size. The first ones are small, so that a slow scan has something left to share. */
  get chunkRecordsMax(): number {
    const { shares, parts } = this.#statement;
    const pace = this.#pace;
    if (pace.recordsDone === 0) return 0;
    if (!shares.isLarge(pace)) return Infinity;
    return shares.recordsFor(pace, 1) / (parts.configuration.query.threads * (this.#peers.length + 1));
  }

  /** Waits for parts that this node reads. */
  async timed<Read extends { readonly chunk?: SeqRange; readonly isOfSegments: boolean }>(
    reading: Promise<Read>,
  ): Promise<Read> {
    const read = await this.#wait(reading);
    if (read.chunk !== undefined) this.#advance(read.chunk, read.isOfSegments);
    return read;
  }

  /**
   * Gives consecutive parts to the least busy peer, if the scan is large and they are sealed segments on this disk.
   *
   * @param untakenMax the number of chunks that one node may read ahead
   */
  give(parts: readonly PlannedPart[], untakenMax: number): ChunkShare | undefined {
    const { shares, untaken } = this.#statement;
    const isShareable = (part: PlannedPart): boolean =>
      part.type === 'segment' &&
      part.segment.isSealed === true &&
      remoteFileOf(this.#scan.local, part.segment, false) === undefined;
    if (!shares.isLarge(this.#pace) || !parts.every(isShareable)) return undefined;
    const loadOf = ({ nodeId }: RemoteNode): number => untaken.get(nodeId) ?? 0;
    const [node] = this.#peers.sort((one, other) => loadOf(one) - loadOf(other));
    if (node === undefined || loadOf(node) > untakenMax) return undefined;

    const range = { fromSeq: (parts[0] as PlannedPart).fromSeq, toSeq: (parts.at(-1) as PlannedPart).toSeq };
    // Only reading batches here reports the records that retention has deleted.
    const isTrimmed = (): boolean => this.#scan.local.stream().firstSeq > range.fromSeq;
    if (isTrimmed()) return undefined;
    const share: Share<RowColumns[]> = shares.give(node, recordsIn(range), async (signal) => {
      let rows: RowColumns[] | undefined;
      try {
        return (rows = await this.#ask(node, range, signal));
      } finally {
        // A peer is not to blame for records that retention has deleted meanwhile.
        if (rows === undefined && isTrimmed()) share.drop();
      }
    });
    // A failed prefetch matters only if its chunk is requested.
    share.answer.catch(() => {});
    untaken.set(node.nodeId, loadOf(node) + 1);
    const drop = (): void => {
      share.drop();
      untaken.set(node.nodeId, loadOf(node) - 1);
    };
    const take: ChunkShare['take'] = async () => {
      share.awaitedAt(this.#pace);
      const rows = await this.#wait(share.answer).finally(drop);
      if (rows !== undefined) this.#advance(range, true);
      return rows && { ...range, rows };
    };
    return { range, take, drop };
  }

  get #pace(): Pace {
    return { ms: this.#waitedMs, recordsDone: this.#recordsDone, recordsLeft: this.#scan.range.toSeq - this.#nextSeq };
  }

  get #peers(): RemoteNode[] {
    return this.#statement.shares.peersOf(this.#scan.partition, this.#streamId);
  }

  /** Records that the time rules out, or whose batches are read instead, say nothing about the speed of segments. */
  #advance(range: SeqRange, isOfSegments: boolean): void {
    this.#nextSeq = range.toSeq;
    if (isOfSegments) this.#recordsDone += recordsIn(range);
  }

  #wait<Result>(promise: Promise<Result>): Promise<Result> {
    const { clock } = this.#statement.parts.environment;
    const startMs = clock.monotonicMs();
    return promise.finally(() => (this.#waitedMs += clock.monotonicMs() - startMs));
  }

  /** A peer answers for less than the range if it has no columns for some of it, or if the rows are too many to be worth sending. */
  async #ask(node: RemoteNode, range: SeqRange, signal: AbortSignal): Promise<RowColumns[] | undefined> {
    const { path, request, response } = methods.SelectShardRanges;
    const { local, partition: partitionId } = this.#scan;
    const { filter, wanted } = this.#scan.request;
    const { authorization, deadlineUnixMs } = this.#statement.context;
    const stream = local.stream();
    const message = request.encode({
      ...streamFieldsOf(pinnedShareOf(stream, range)),
      ...range,
      ...boundsOf(filter.time),
      query: filter.query,
      aggregation: JSON.stringify(wanted),
      isShare: true,
    });
    const call = {
      path,
      partitionId,
      isIdempotent: true,
      outlivesLeadership: true,
      authorization,
      deadlineUnixMs,
      signal,
    };
    const { aggregated, nextSeq } = response.decode(
      await this.#statement.parts.cluster.remote.unary(node, call, message),
    );
    return aggregated !== undefined && nextSeq === range.toSeq ? decodeRows(aggregated) : undefined;
  }
}
