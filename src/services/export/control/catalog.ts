/** Lets archive readers on any node look up the exports and their progress. */
import * as z from 'zod';
import { serveLeaderCall, type CallContext, type LeaderCall, type LeaderCallParts } from '../../../server/api/index.js';
import { secondFeatureLevel } from '../../../lib/base/feature-level.js';
import { asSeq, type PartitionId } from '../../../lib/base/ids.js';
import { rightsToSee } from '../../groups/access.js';
import type { GroupTable } from '../../groups/table/draft.js';
import type { ObjectStore } from '../../../core/object-store/index.js';
import type { ExportCatalog, ExportedTopic } from '../archive/types.js';
import { definitionSchema, gapSchema } from '../common/state.js';
import type { ExportStores } from '../locations/stores.js';
import { exportDefinitionsOf } from './export-table.js';
import { exportNotFound } from './methods.js';
import { nextSeqOf, type PollResult, type ShardPoller } from './shard-poller.js';

export interface CatalogParts extends LeaderCallParts {
  readonly table: GroupTable;
  readonly poller: ShardPoller;
  readonly stores: ExportStores;
  readonly featureLevel: () => number;
  readonly partitionId: () => PartitionId;
  readonly requireCoordinator: () => void;
}

const requestSchema = z.object({ by: z.enum(['name', 'topic']), value: z.string() });
const forksSchema = z.array(z.object({ epoch: z.int(), seq: z.int().transform(asSeq) })).readonly();
const entrySchema = z.object({
  definition: definitionSchema,
  shards: z.array(
    z.object({ epoch: z.int(), forks: forksSchema, nextSeq: z.int(), gaps: z.array(gapSchema).readonly().optional() }),
  ),
});
type CatalogRequest = z.infer<typeof requestSchema>;
type Entry = z.infer<typeof entrySchema>;

export class Catalog implements ExportCatalog {
  readonly #parts: CatalogParts;
  readonly #call: LeaderCall<CatalogRequest, Entry[]>;

  constructor(parts: CatalogParts) {
    this.#parts = parts;
    this.#call = serveLeaderCall(parts, {
      name: 'export-catalog',
      request: requestSchema,
      answer: z.array(entrySchema),
      handle: async ({ by, value }, signal) => {
        parts.requireCoordinator();
        // Every read of a trimmed record asks by topic, for a hint. That is not worth waking a partition.
        const table = await (by === 'topic' ? parts.table.readApplied() : parts.table.read(signal));
        const asked = exportDefinitionsOf(table).filter((definition) => definition[by] === value);
        const polls = await Promise.all(asked.map(({ name }) => parts.poller.poll(table, name, { signal })));
        return polls.filter((polled) => polled !== undefined).map(entryOf);
      },
    });
  }

  async get(name: string, context: CallContext): Promise<ExportedTopic> {
    const [found] = await this.#find({ by: 'name', value: name.slice(0, 256) }, context);
    if (found === undefined) throw exportNotFound(name);
    return found;
  }

  ofTopic(topic: string, context: Pick<CallContext, 'caller' | 'signal'>): Promise<readonly ExportedTopic[]> {
    return this.#find({ by: 'topic', value: topic }, context);
  }

  async #find(
    request: CatalogRequest,
    { caller, signal }: Pick<CallContext, 'caller' | 'signal'>,
  ): Promise<ExportedTopic[]> {
    const { featureLevel, partitionId, stores } = this.#parts;
    if (featureLevel() < secondFeatureLevel) return [];
    return (await this.#call(partitionId(), request, signal))
      .filter(({ definition }) => caller.mayOn(definition.topic, rightsToSee))
      .map(({ definition, shards }) => {
        const { name, topic, location, spec } = definition;
        // The marker is read once, not for each shard.
        let opened: Promise<ObjectStore> | undefined;
        return {
          name,
          topic,
          location,
          spec,
          shards,
          store: () => (opened ??= stores.open(definition, 'read', signal)),
        };
      });
  }
}

/** The stored positions apply if the topic is deleted, or its leaders do not respond. */
function entryOf({ definition, shards }: PollResult): Entry {
  return {
    definition,
    shards: shards.slice(0, shards[0]?.facts?.shardCount).map((shard) => ({
      epoch: shard.facts?.epoch ?? shard.state.position?.epoch ?? 0,
      forks: shard.facts?.forks ?? [],
      nextSeq: nextSeqOf(shard),
      gaps: shard.state.progress.gaps,
    })),
  };
}
