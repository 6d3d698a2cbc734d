/**
 * Creates an export: validates it, has the other nodes check its location, claims the location, and stores the
 * definition.
 */
import * as z from 'zod';
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { requireFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { shardName } from '../../../lib/base/shards.js';
import { mib } from '../../../lib/base/units.js';
import type { ExportDefinition } from '../../../lib/proto/generated/logboom/v1/exports.js';
import type { PeerCalls } from '../../../server/cluster/index.js';
import type { ClusterNodes } from '../../../server/api/index.js';
import { requireReport, type ShardProbe } from '../../groups/shards/shard-probe.js';
import type { GroupTable } from '../../groups/table/draft.js';
import type { GroupPosition } from '../../groups/table/group-entries.js';
import { isObjectStoreError } from '../../../core/object-store/index.js';
import { invalid, requireTopicName, requireWithin } from '../../groups/table/limits.js';
import type { Definition } from '../common/state.js';
import { compressionsOf, type ExportFileWriters } from '../files/types.js';
import { unusable, type MarkerKind, type ExportStores } from '../locations/stores.js';
import { creationEdits, requireCreatable } from './export-table.js';

export interface CreationParts {
  readonly environment: Environment;
  readonly table: GroupTable;
  readonly probe: ShardProbe;
  readonly stores: ExportStores;
  readonly writers: ExportFileWriters;
  readonly peers: PeerCalls;
  readonly nodes: ClusterNodes;
  readonly featureLevel: () => number;
}

const checkCalls = { final: 'export-check-location', trial: 'export-try-location' };
const checkSchema = z.object({ location: z.string(), markerId: z.int() });

export class Creation {
  readonly #parts: CreationParts;

  constructor(parts: CreationParts) {
    this.#parts = parts;
    this.#serveCheck('final');
    this.#serveCheck('trial');
  }

  /** The response is the problem as text, and empty if there is none. */
  #serveCheck(kind: MarkerKind): void {
    const { peers, stores } = this.#parts;
    peers.handle(checkCalls[kind], {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 16 * 1024,
      handle: async (bytes, { signal }) => {
        try {
          await stores.open(checkSchema.parse(JSON.parse(new TextDecoder().decode(bytes))), 'write', signal, kind);
          return new Uint8Array();
        } catch (error) {
          if (!isLocationError(error)) throw error;
          return Buffer.from(error.message);
        }
      },
    });
  }

  async create(
    requested: RequestedExport,
    how: { fromNewest: boolean; adopt: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { environment, table, stores, writers } = this.#parts;
    const { location } = requested;
    stores.resolve(location);
    const syntax = await writers.check(requested.spec, signal);
    // An older node could not parse the filter, so the shards that it leads would stall.
    if (syntax !== undefined)
      requireFeatureLevel(`an export with ${syntax.name}`, syntax.level, this.#parts.featureLevel());
    requireCreatable(await table.read(signal), requested);
    const starts = await this.#starts(requested.topic, how.fromNewest, signal);
    const id = nextIdentity(environment.random);
    let hasOlderNodes = false;
    const confirm = async (markerId: number, kind: MarkerKind): Promise<void> => {
      ({ hasOlderNodes } = await this.#checkOtherNodes(checkCalls[kind], { location, markerId }, signal));
    };
    const markerId = await stores.claim({ ...requested, id }, how.adopt, confirm, signal).catch((error: unknown) => {
      throw isObjectStoreError(error) ? unusable(`the location cannot be written: ${error.message}`) : error;
    });
    // Nodes of release 0.2.0 can check only the marker itself.
    if (hasOlderNodes) await confirm(markerId, 'final');
    const createdUnixMs = Math.floor(environment.clock.wallMs());
    await table.change(signal, (state) => {
      requireCreatable(state, requested);
      const definition = { ...requested, id, markerId, createdUnixMs, tableEpoch: markerId === id ? state.epoch : 0 };
      return { edits: creationEdits(definition, starts), result: undefined };
    });
  }

  async #starts(topic: string, isFromNewest: boolean, signal: AbortSignal): Promise<GroupPosition[]> {
    const { probe } = this.#parts;
    const { shardCount } = requireReport(topic, (await probe.ask([{ stream: topic }], signal))[0]);
    const questions = Array.from({ length: shardCount }, (_, shard) => ({ stream: shardName(topic, shard) }));
    const answers = await probe.ask(questions, signal);
    return questions.map(({ stream }, shard) => {
      const { epoch, firstSeq, endSeq } = requireReport(stream, answers[shard]);
      return { epoch, seq: isFromNewest ? endSeq : firstSeq };
    });
  }

  /** A node that does not respond is skipped. That is safe, because every node reads the marker before it writes. */
  async #checkOtherNodes(
    call: string,
    check: z.infer<typeof checkSchema>,
    signal: AbortSignal,
  ): Promise<{ hasOlderNodes: boolean }> {
    const { peers, nodes } = this.#parts;
    let hasOlderNodes = false;
    const problems = nodes.known.map(async ({ id }) => {
      const answer = await peers.call(id, call, Buffer.from(JSON.stringify(check))).catch((error: unknown) => {
        hasOlderNodes ||= isLogboomError(error, 'UNIMPLEMENTED');
        return new Uint8Array();
      });
      return answer.length === 0 ? [] : [`node ${id} cannot use the location: ${new TextDecoder().decode(answer)}`];
    });
    const [problem] = (await orAborted(Promise.all(problems), signal)).flat();
    if (problem !== undefined) throw unusable(problem);
    return { hasOlderNodes };
  }
}

const isLocationError = (error: unknown): error is Error =>
  isObjectStoreError(error) || (isLogboomError(error) && error.reason.startsWith('EXPORT_'));

type RequestedExport = Omit<Definition, 'id' | 'markerId' | 'createdUnixMs' | 'tableEpoch'>;

const defaults = { fileBytes: 64 * mib, fileAgeMs: 5 * 60_000, holdBytes: 1024 * mib };
/** The definition is sent to the shards' leaders every second. */
const textBytesMax = 8 * 1024;

/** The first of `choices` is the default. */
function oneOf<Choice extends string>(field: string, given: string, choices: readonly Choice[]): Choice {
  const choice = given === '' ? choices[0] : choices.find((each) => each === given);
  if (choice === undefined) throw invalid(field, `must be one of ${choices.join(', ')}`);
  return choice;
}

/** @throws LogboomError INVALID_ARGUMENT, STREAM_NAME_INVALID */
export function requestedExportOf(given: ExportDefinition): RequestedExport {
  const { name, topic, location, filter, columns, rawCsv } = given;
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/.test(name))
    throw invalid('name', 'must be 1 to 128 of A-Z a-z 0-9 . _ -, with a letter or digit first');
  requireTopicName(topic);
  const format = oneOf('format', given.format, ['parquet', 'csv', 'json'] as const);
  const compression = oneOf('compression', given.compression, compressionsOf[format]);
  const partitionBy = oneOf('partition_by', given.partitionBy, ['hour', 'day'] as const);
  if (rawCsv && format !== 'csv') throw invalid('raw_csv', 'is only for the format csv');
  if (Buffer.byteLength(filter) > textBytesMax) throw invalid('filter', `has at most ${textBytesMax} bytes`);
  if (Buffer.byteLength(columns.join(',')) > textBytesMax)
    throw invalid('columns', `have at most ${textBytesMax} bytes together`);
  const fileBytes = given.fileBytes || defaults.fileBytes;
  const fileAgeMs = given.fileAgeMs || defaults.fileAgeMs;
  const holdBytes = given.holdBytes ?? defaults.holdBytes;
  requireWithin('file_bytes', fileBytes, 1024, 1024 * mib);
  requireWithin('file_age_ms', fileAgeMs, 1000, 24 * 3_600_000);
  requireWithin('hold_bytes', holdBytes, 0, Number.MAX_SAFE_INTEGER);
  const spec = { format, compression, filter, fields: [...columns], allowsFormulas: rawCsv, partitionBy };
  return { name, topic, location, spec, fileBytes, fileAgeMs, holdBytes, isPaused: false };
}

export function definitionMessage(definition: Definition): ExportDefinition {
  const { name, topic, location, fileBytes, fileAgeMs, holdBytes } = definition;
  const { fields, allowsFormulas, ...spec } = definition.spec;
  return {
    name,
    topic,
    location,
    ...spec,
    columns: [...fields],
    rawCsv: allowsFormulas,
    fileBytes,
    fileAgeMs,
    holdBytes,
  };
}
