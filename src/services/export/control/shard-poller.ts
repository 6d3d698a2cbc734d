/** Polls the leaders of an export's shards, and builds the export's description from their reports. */
import { setMaxListeners } from 'node:events';
import type { LeaderCall, Router } from '../../../server/api/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { shardIndexOf, shardName } from '../../../lib/base/shards.js';
import { seqIn } from '../../groups/shards/positions.js';
import type { GroupsState } from '../../groups/table/draft.js';
import type { GroupPosition } from '../../groups/table/group-entries.js';
import type { Export, ExportGap, ExportShard } from '../../../lib/proto/generated/logboom/v1/exports.js';
import type { PollRequest, Report, ShardPollRequest } from '../common/calls.js';
import { needsRecovery, withGap, type Definition, type StoredGap, type ExportProgress } from '../common/state.js';
import { definitionMessage } from './creation.js';
import { definitionOf, knownShardCount, shardStateOf } from './export-table.js';

export interface PolledShard extends ShardPollRequest, Report {
  /** The reason why the shard's leader did not respond. */
  readonly silence?: string;
}

export interface PollResult {
  readonly definition: Definition;
  readonly tableEpoch: number;
  /** The list is indexed by shard, and includes the shards of an earlier topic with the same name. */
  readonly shards: readonly PolledShard[];
}

export interface PollOptions {
  readonly signal: AbortSignal;
  readonly isConfirmed?: boolean;
  /** The positions that a flush waits for, indexed by shard. */
  readonly until?: readonly (GroupPosition | undefined)[];
}

export class ShardPoller {
  readonly #router: Router;
  readonly #pollLeader: LeaderCall<PollRequest, Report[]>;

  constructor(router: Router, pollLeader: LeaderCall<PollRequest, Report[]>) {
    this.#router = router;
    this.#pollLeader = pollLeader;
  }

  /** Returns undefined if there is no such export. */
  async poll(table: GroupsState, name: string, options: PollOptions): Promise<PollResult | undefined> {
    const definition = definitionOf(table, name);
    if (definition === undefined) return undefined;
    // One signal serves the calls to all partitions, and those of all exports in a list.
    setMaxListeners(0, options.signal);
    const shards = await this.#ask(table, definition, 0, knownShardCount(table, definition), options);
    // The entries change in place, and may be those of another export by now.
    if (definitionOf(table, name)?.id === definition.id)
      shards.push(...(await this.#ask(table, definition, shards.length, shards[0]?.facts?.shardCount ?? 0, options)));
    return { definition, tableEpoch: table.epoch, shards };
  }

  async #ask(
    table: GroupsState,
    definition: Definition,
    fromShard: number,
    toShard: number,
    { signal, isConfirmed = false, until }: PollOptions,
  ): Promise<PolledShard[]> {
    const byPartition = new Map<PartitionId, ShardPollRequest[]>();
    for (let shard = fromShard; shard < toShard; shard++) {
      const stream = shardName(definition.topic, shard);
      const partition = this.#router.partitionOf(stream);
      if (!byPartition.has(partition)) byPartition.set(partition, []);
      byPartition
        .get(partition)
        ?.push({ stream, state: shardStateOf(table, definition, stream), until: until?.[shard] });
    }
    const askLeader = async ([partition, shards]: [PartitionId, ShardPollRequest[]]): Promise<PolledShard[]> => {
      try {
        const request = { partition, isConfirmed, tableEpoch: table.epoch, definition, shards };
        const reports = await this.#pollLeader(partition, request, signal);
        return shards.map((shard, index) => ({ ...shard, ...reports[index] }));
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        const silence = `the leader of partition ${partition}, which holds the shard, does not answer: ${error.message}`;
        return shards.map((shard) => ({ ...shard, silence }));
      }
    };
    const answers = await Promise.all([...byPartition].map(askLeader));
    signal.throwIfAborted();
    return answers.flat().sort((left, right) => shardIndexOf(left.stream) - shardIndexOf(right.stream));
  }
}

/** Returns the export's position in the present stream, or the stored position if nothing is known of the stream. */
export const nextSeqOf = ({ facts, state }: PolledShard): number =>
  (facts === undefined ? state.position?.seq : seqIn(facts, state.position)) ?? 0;

/** Adds the gap that an export has not stored yet because it is paused, or cannot reach its store. */
function progressOf(shard: PolledShard, tableEpoch: number, nowMs: number): ExportProgress {
  const { facts, state } = shard;
  if (facts === undefined || needsRecovery(state, facts.epoch, tableEpoch)) return state.progress;
  const fromSeq = state.progress.intent?.toSeq ?? nextSeqOf(shard);
  if (fromSeq >= facts.firstSeq) return state.progress;
  return withGap(state.progress, { epoch: facts.epoch, fromSeq, toSeq: facts.firstSeq, timeMs: Math.floor(nowMs) });
}

const rangeMessage = ({ epoch, fromSeq, timeMs }: StoredGap): Omit<ExportGap, 'endSeq'> => ({
  streamEpoch: epoch,
  firstSeq: fromSeq,
  timeUnixMs: timeMs,
});

function describeShard(shard: PolledShard, tableEpoch: number, nowMs: number): ExportShard {
  const { epoch = 0, firstSeq = 0, endSeq = 0, lagMs = 0 } = shard.facts ?? {};
  const { objects, objectBytes, lastObject, lostRecords, gaps, undone = [] } = progressOf(shard, tableEpoch, nowMs);
  const nextSeq = nextSeqOf(shard);
  return {
    shard: shardIndexOf(shard.stream),
    nextSeq,
    streamEpoch: epoch,
    endSeq,
    lagRecords: Math.max(0, endSeq - Math.max(nextSeq, firstSeq)),
    lagMs,
    objects,
    objectBytes,
    lastObject,
    lostRecords,
    gaps: gaps.map((gap) => ({ ...rangeMessage(gap), endSeq: gap.toSeq })),
    undone: undone.map((range) => ({ ...rangeMessage(range), endSeq: range.toSeq })),
    error: shard.silence ?? shard.failure?.message ?? '',
  };
}

export interface DescribedExport {
  readonly export: Export;
  readonly shards: ExportShard[];
}

export function describe({ definition, tableEpoch, shards: polled }: PollResult, nowMs: number): DescribedExport {
  const shards = polled.map((shard) => describeShard(shard, tableEpoch, nowMs));
  const sum = (field: 'lagRecords' | 'objects' | 'objectBytes' | 'lostRecords'): number =>
    shards.reduce((total, shard) => total + shard[field], 0);
  const failure = polled.find((shard) => shard.failure !== undefined)?.failure;
  const silence = polled.find((shard) => shard.silence !== undefined)?.silence;
  const active = failure === undefined ? 'running' : 'failing';
  const summary = {
    definition: definitionMessage(definition),
    state: definition.isPaused ? 'paused' : active,
    createdUnixMs: definition.createdUnixMs,
    lagRecords: silence === undefined ? sum('lagRecords') : undefined,
    lagMs: silence === undefined ? Math.max(...shards.map(({ lagMs }) => lagMs)) : undefined,
    objects: sum('objects'),
    objectBytes: sum('objectBytes'),
    lostRecords: sum('lostRecords'),
    undoneRecords: shards
      .flatMap(({ undone }) => undone)
      .reduce((total, range) => total + range.endSeq - range.firstSeq, 0),
    error: failure?.message ?? silence ?? '',
  };
  return { export: summary, shards };
}
