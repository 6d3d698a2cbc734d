/** The methods of ExportService, on the node that leads `@groups`. An export has no rights of its own: those on its topic decide. */
import type { CallContext, ServiceMethods } from '../../../server/api/index.js';
import type { Caller } from '../../../server/auth/authenticator.js';
import { mayWatch } from '../../../server/auth/watching.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel, secondFeatureLevel } from '../../../lib/base/feature-level.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { requireOnTopics } from '../../groups/access.js';
import { seqIn } from '../../groups/shards/positions.js';
import type { GroupsState, GroupTable } from '../../groups/table/draft.js';
import { invalid } from '../../groups/table/limits.js';
import type { RequestOf } from '../../../lib/proto/methods.js';
import type { Definition } from '../common/state.js';
import { requestedExportOf, type Creation } from './creation.js';
import { definitionEdit, definitionOf, exportDefinitionsOf, deletionEdits } from './export-table.js';
import {
  describe,
  nextSeqOf,
  type DescribedExport,
  type PollResult,
  type PollOptions,
  type ShardPoller,
} from './shard-poller.js';

export interface MethodsParts {
  readonly clock: Clock;
  readonly table: GroupTable;
  readonly poller: ShardPoller;
  readonly creation: Creation;
  readonly featureLevel: () => number;
  /** @throws LogboomError NOT_LEADER */
  readonly requireCoordinator: () => void;
}

type Named = { readonly name: string };
type Summary = Pick<DescribedExport, 'export'>;

const flushPollMs = 100;

export const exportNotFound = (name: string): LogboomError =>
  new LogboomError('EXPORT_NOT_FOUND', `there is no export ${JSON.stringify(name.slice(0, 128))}`, {
    facts: { export: name.slice(0, 128) },
  });

const maySee = (caller: Caller, { topic }: Definition): boolean => mayWatch(caller, { topics: [topic] });

function requireVisible(table: GroupsState, name: string, caller: Caller): Definition {
  const definition = definitionOf(table, name);
  if (definition === undefined || !maySee(caller, definition)) throw exportNotFound(name);
  return definition;
}

function requireToChange(table: GroupsState, name: string, caller: Caller): Definition {
  const definition = requireVisible(table, name, caller);
  requireOnTopics(caller, [definition.topic], 'admin');
  return definition;
}

export class ExportMethods implements ServiceMethods<'ExportService'> {
  readonly #parts: MethodsParts;

  constructor(parts: MethodsParts) {
    this.#parts = parts;
  }

  async createExport({ definition, ...how }: RequestOf<'CreateExport'>, context: CallContext): Promise<Summary> {
    if (definition === undefined) throw invalid('definition', 'is missing');
    const requested = requestedExportOf(definition);
    // An export copies the records to where others can read them, and its hold uses disk space.
    requireOnTopics(context.caller, [requested.topic], 'read');
    requireOnTopics(context.caller, [requested.topic], 'admin');
    requireFeatureLevel('an export', secondFeatureLevel, this.#parts.featureLevel());
    // A node of 0.3.0 could not parse the stored location.
    if (requested.location.startsWith('azure://'))
      requireFeatureLevel('an export to Azure', fourthFeatureLevel, this.#parts.featureLevel());
    this.#parts.requireCoordinator();
    const owner = this.#parts.featureLevel() < fourthFeatureLevel ? undefined : context.caller.name;
    await this.#parts.creation.create({ ...requested, ...(owner !== undefined && { owner }) }, how, context.signal);
    context.onRead?.(requested.topic);
    return this.#summary(requested.name, context);
  }

  async listExports(
    { topic }: RequestOf<'ListExports'>,
    context: CallContext,
  ): Promise<{ exports: Summary['export'][] }> {
    const { poller, clock } = this.#parts;
    const table = await this.#read(context);
    const polls = exportDefinitionsOf(table)
      .filter((each) => (topic === '' || each.topic === topic) && maySee(context.caller, each))
      .map(({ name }) => poller.poll(table, name, { signal: context.signal, isConfirmed: true }));
    const found = (await Promise.all(polls)).filter((polled) => polled !== undefined);
    return { exports: found.map((polled) => describe(polled, clock.wallMs()).export) };
  }

  async describeExport({ name }: Named, context: CallContext): Promise<DescribedExport> {
    const table = await this.#read(context);
    requireVisible(table, name, context.caller);
    return describe(await this.#poll(table, name, { ...context, isConfirmed: true }), this.#parts.clock.wallMs());
  }

  pauseExport({ name }: Named, context: CallContext): Promise<Summary> {
    return this.#setPaused(name, true, context);
  }

  resumeExport({ name }: Named, context: CallContext): Promise<Summary> {
    return this.#setPaused(name, false, context);
  }

  async flushExport({ name }: Named, context: CallContext): Promise<Summary> {
    const { clock } = this.#parts;
    const { signal, caller } = context;
    const table = await this.#read(context);
    const { id } = requireToChange(table, name, caller);
    const first = await this.#poll(table, name, { signal, isConfirmed: true });
    const silence = first.shards.find((shard) => shard.silence !== undefined)?.silence;
    if (silence !== undefined) throw new LogboomError('NODE_UNREACHABLE', silence, { retryAfterMs: 200 });
    const until = first.shards.map(({ facts }) => facts && { epoch: facts.epoch, seq: facts.endSeq });
    for (;;) {
      const newest = await this.#read(context);
      if (definitionOf(newest, name)?.id !== id) throw exportNotFound(name);
      const polled = await this.#poll(newest, name, { signal, until, isConfirmed: true });
      const waiting = polled.shards.filter((shard, index) => {
        if (shard.facts === undefined) return shard.silence !== undefined;
        return shard.isInDoubt === true || nextSeqOf(shard) < (seqIn(shard.facts, until[index]) ?? 0);
      });
      if (waiting.length === 0) return { export: describe(polled, clock.wallMs()).export };
      if (polled.definition.isPaused) throw cannotFlush(name, 'it is paused; resume it first');
      // A failure from before the call may be over.
      for (const { stream, failure } of waiting) {
        const before = first.shards.find((shard) => shard.stream === stream)?.failure;
        if (failure !== undefined && failure.count !== before?.count) throw cannotFlush(name, failure.message);
      }
      await sleep(clock, flushPollMs, signal);
    }
  }

  async deleteExport({ name }: Named, { signal, caller }: CallContext): Promise<object> {
    this.#parts.requireCoordinator();
    return this.#parts.table.change(signal, (table) => {
      requireToChange(table, name, caller);
      return { edits: deletionEdits(table, name), result: {} };
    });
  }

  async #setPaused(name: string, isPaused: boolean, context: CallContext): Promise<Summary> {
    this.#parts.requireCoordinator();
    await this.#parts.table.change(context.signal, (table) => {
      const definition = requireToChange(table, name, context.caller);
      const edits = definition.isPaused === isPaused ? [] : [definitionEdit({ ...definition, isPaused })];
      return { edits: new Map(edits), result: undefined };
    });
    return this.#summary(name, context);
  }

  /** Builds the response to a change. It must not fail with NOT_LEADER, which would mean that nothing was changed. */
  async #summary(name: string, { signal, caller }: CallContext): Promise<Summary> {
    const table = await this.#parts.table.readApplied();
    requireVisible(table, name, caller);
    const polled = await this.#poll(table, name, { signal, isConfirmed: true });
    return { export: describe(polled, this.#parts.clock.wallMs()).export };
  }

  async #poll(table: GroupsState, name: string, options: PollOptions): Promise<PollResult> {
    const polled = await this.#parts.poller.poll(table, name, options);
    if (polled === undefined) throw exportNotFound(name);
    return polled;
  }

  #read({ signal }: CallContext): Promise<GroupsState> {
    signal.throwIfAborted();
    this.#parts.requireCoordinator();
    return this.#parts.table.read(signal);
  }
}

const cannotFlush = (name: string, cause: string): LogboomError =>
  new LogboomError('EXPORT_FAILED', `export ${name} cannot be flushed: ${cause}`, { facts: { export: name } });
