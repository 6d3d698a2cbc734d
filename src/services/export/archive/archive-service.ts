/**
 * Reads exported files, as pages for the API and as batches for SQL. Any node can do so, because all nodes see the same
 * locations.
 */
import type { ObjectStore } from '../../../core/object-store/index.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { shardIndexOf, shardName, topicOfStream, topicShardsMax } from '../../../lib/base/shards.js';
import { mib } from '../../../lib/base/units.js';
import { decodeReadArchiveRequest, withTimeout } from '../../../server/api/index.js';
import type { ArchiveMethods, CallContext } from '../../../server/api/index.js';
import { queuedPagesMax, shardsAtOnce } from '../../../server/api/topic-reads/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { Semaphore, waitingReads } from '../../../lib/async/semaphore.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { ErasureExport } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import { anyone } from '../../../server/auth/authenticator.js';
import { readArchiveResponse } from '../../../lib/proto/hot-messages.js';
import { forkSeqOf, pageBytes, pageLimit, type ReadStart } from '../../../core/streams/index.js';
import {
  areRelated,
  entriesFrom,
  epochsOf,
  otherHistories,
  storedForks,
  type StoredHistory,
} from '../files/stored-histories.js';
import { readArchivePage } from './archive-pages.js';
import { storeFailure } from './errors.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { ShardArchive, type ShardArchiveParts } from './shard-archive.js';
import { ShardIndex, type ShardIndexParts } from './shard-index.js';
import type { Archive, ArchivedShard, Archives, ExportCatalog, ExportedShard, ExportedTopic } from './types.js';

export interface ArchiveServiceParts {
  readonly catalog: ExportCatalog;
  /** The workers must serve `fileTasks`. */
  readonly workers: Workers;
  readonly environment: Pick<Environment, 'clock' | 'compressor' | 'crc32'>;
  readonly configuration: Pick<Configuration, 'read' | 'limits' | 'export'>;
  readonly readBudget: Semaphore;
}

/** The number of pieces that are fetched and decoded at a time. */
const loadsMax = 4;

export class ArchiveService implements ArchiveMethods, Archives {
  readonly #parts: ArchiveServiceParts;
  readonly #shared: Pick<ShardArchiveParts, 'workers' | 'loads' | 'listings' | 'entries' | 'pieces'>;
  /**
   * The memory budget of pages in progress. It is separate from the read budget, so that a slow store cannot block live
   * reads.
   */
  readonly #pageBudget: Semaphore;

  constructor(parts: ArchiveServiceParts) {
    const { clock } = parts.environment;
    const { inFlightBytes, waitingItems } = parts.configuration.read;
    this.#parts = parts;
    this.#pageBudget = new Semaphore(inFlightBytes, waitingReads(waitingItems));
    this.#shared = {
      workers: parts.workers,
      loads: new Semaphore(loadsMax, waitingReads(waitingItems)),
      // Objects never change, but old ones may be deleted.
      listings: new LruCache(8 * mib, { clock, ageMsMax: 10_000 }),
      entries: new LruCache(8 * mib, { clock, ageMsMax: 600_000 }),
      pieces: new LruCache(64 * mib, { clock, ageMsMax: 600_000 }),
    };
  }

  async read(bytes: Buffer, context: CallContext): Promise<Buffer> {
    const { catalog, environment, configuration, readBudget } = this.#parts;
    const { signal } = context;
    const { archive, oneShard, ...request } = decodeReadArchiveRequest(bytes);
    const limit = Math.min(pageLimit(request.limit), configuration.limits.pageRecords);
    const exported = await catalog.get(archive, context);
    requireTopic(exported, oneShard ? topicOfStream(request.stream) : request.stream);
    const release = await this.#pageBudget.acquire((1 + queuedPagesMax) * pageBytes(request.maxBytes), signal);
    try {
      const opened: Promise<ShardArchive>[] = [];
      const shard = (index: number): Promise<ShardArchive> => (opened[index] ??= this.#shard(exported, index, signal));
      const shardCount = exported.shards.length;
      const { filter } = exported.spec;
      const source = { environment, shardCount, shard, isFiltered: filter !== '' };
      const page = await readArchivePage(source, { ...request, limit }, oneShard);
      const hasEarlierTopic =
        (await mayReachEarlier(request.start, shard)) &&
        (await earlierHistories(await exported.store(), exported.shards, signal)).length > 0;
      const answer = readArchiveResponse.encode({ ...page, shardCount, filter, hasEarlierTopic });
      context.onFinished(await readBudget.acquire(answer.length, signal, { alwaysWaits: true }));
      return answer;
    } catch (error) {
      throw storeFailure(archive, error);
    } finally {
      release();
    }
  }

  async open(name: string, context: CallContext): Promise<Archive> {
    const exported = await this.#parts.catalog.get(name, context);
    context.caller.require({ on: 'stream', anyOf: ['read'] }, exported.topic);
    const { signal } = context;
    const open = async ({ shard, ...end }: ExportedShard & { readonly shard: number }): Promise<ArchivedShard> => {
      const archive = await this.#shard(exported, shard, signal, { ...end, gaps: exported.shards[shard]?.gaps });
      const { epoch, firstSeq: fromSeq, nextSeq: toSeq } = archive.stream;
      return {
        shard,
        epoch,
        fromSeq,
        toSeq,
        async *batches(time, options) {
          try {
            yield* archive.batches(time, options);
          } catch (error) {
            throw storeFailure(name, error);
          }
        },
      };
    };
    try {
      const store = await exported.store();
      const earlier = await earlierShards(store, await earlierHistories(store, exported.shards, signal), signal);
      const present = exported.shards.map((end, shard) => ({ ...end, shard }));
      const shards = await inParallel([...earlier, ...present], { width: shardsAtOnce }, open);
      return { topic: exported.topic, filter: exported.spec.filter, hasEarlierTopic: earlier.length > 0, shards };
    } catch (error) {
      throw storeFailure(name, error);
    }
  }

  async pointToExport(trimmed: LogboomError, stream: string, context: CallContext): Promise<LogboomError> {
    // Such a node can open no archive, so it does not wait for the coordinator.
    if (this.#parts.configuration.export.allowedLocations.length === 0) return trimmed;
    const { facts } = trimmed;
    const search = (signal: AbortSignal): Promise<ExportedTopic | undefined> => {
      // Facts that came from another node are text.
      const record = { seq: Number(facts['seq']), epoch: Number(facts['stream_epoch']) };
      const shard = Number(facts['shard'] ?? shardIndexOf(stream));
      return orAborted(this.#exportWith(topicOfStream(stream), shard, record, { ...context, signal }), signal);
    };
    // The hint is not worth a long wait, or another error.
    const found = await withTimeout(this.#parts.environment.clock, context, () => trimmed, search).catch(
      () => undefined,
    );
    if (found === undefined) return trimmed;
    const has = found.spec.filter === '' ? 'has it' : 'has what its filter let pass';
    const advice = `Export ${JSON.stringify(found.name)} ${has}: read on with --archive ${found.name} (ReadArchive), from the same seq or page token.`;
    return new LogboomError('RECORD_TRIMMED', `${trimmed.message} ${advice}`, {
      facts: { ...facts, archive: found.name },
    });
  }

  /**
   * Returns, for each export, the files that hold any of the given records.
   *
   * @param shards has ascending half-open ranges of seqs, as flat pairs
   */
  async filesWith(
    shards: readonly { readonly stream: string; readonly epoch: number; readonly ranges: readonly number[] }[],
    filesMax: number,
    signal: AbortSignal,
  ): Promise<ErasureExport[]> {
    const found: ErasureExport[] = [];
    let filesLeft = filesMax;
    for (const topic of new Set(shards.map(({ stream }) => topicOfStream(stream)))) {
      const own = shards.filter(({ stream }) => topicOfStream(stream) === topic);
      for (const exported of await this.#parts.catalog.ofTopic(topic, { caller: anyone, signal })) {
        const files = new Set<string>();
        let problem = '';
        try {
          const parts = { ...this.#shared, store: await exported.store(), signal };
          for (const { stream, epoch, ranges } of own) {
            const place = { archive: exported.name, stream };
            const objects = objectsWith({ ...parts, place }, exported, epoch, ranges);
            for await (const file of objects) if (files.add(file).size > filesLeft) break;
            if (files.size > filesLeft) break;
          }
          if (files.size > filesLeft) problem = `an erasure lists ${filesMax} files at most`;
        } catch (error) {
          signal.throwIfAborted();
          problem = `its files cannot be listed: ${error instanceof Error ? error.message.slice(0, 200) : String(error)}`;
        }
        const listed = [...files].slice(0, filesLeft);
        filesLeft -= listed.length;
        if (listed.length > 0 || problem !== '')
          found.push({ name: exported.name, location: exported.location, files: listed, problem });
      }
    }
    return found;
  }

  /** Returns an export that has the record, preferably one without a filter. */
  async #exportWith(
    topic: string,
    shard: number,
    { seq, epoch }: { readonly seq: number; readonly epoch: number },
    context: CallContext,
  ): Promise<ExportedTopic | undefined> {
    const exports = await this.#parts.catalog.ofTopic(topic, context);
    for (const exported of exports.toSorted((a, b) => Number(a.spec.filter !== '') - Number(b.spec.filter !== ''))) {
      if (seq >= (exported.shards[shard]?.nextSeq ?? 0)) continue;
      try {
        const archive = await this.#shard(exported, shard, context.signal);
        const isSame = archive.stream.epoch === epoch || seq < (forkSeqOf(archive.stream, epoch) ?? 0);
        if (isSame && (await archive.has(seq))) return exported;
      } catch {
        // Another export's location may be in better shape.
      }
    }
    return undefined;
  }

  async #shard(
    exported: ExportedTopic,
    shard: number,
    signal: AbortSignal,
    end = exported.shards[shard],
  ): Promise<ShardArchive> {
    const { name: archive, topic, spec, shards } = exported;
    const stream = shardName(topic, shard);
    if (end === undefined) {
      const message = `Export ${JSON.stringify(archive)} has ${shards.length} shards, and no stream ${JSON.stringify(stream)}.`;
      throw new LogboomError('STREAM_NOT_FOUND', message, { facts: { stream, archive } });
    }
    const store = await exported.store();
    return ShardArchive.open({ ...this.#shared, store, spec, signal, place: { archive, stream } }, shard, end);
  }
}

/** Yields the data objects that have any of these seqs of an epoch. Records from before a fork are in the objects of earlier epochs. */
async function* objectsWith(
  parts: ShardIndexParts,
  exported: ExportedTopic,
  epoch: number,
  ranges: readonly number[],
): AsyncGenerator<string> {
  const shard = shardIndexOf(parts.place.stream);
  const { nextSeq = 0, forks: known = [], epoch: present = epoch } = exported.shards[shard] ?? {};
  const at = epochsOf({ epoch: present, forks: known }).indexOf(epoch);
  // The forks of a stream that is deleted, or does not respond, are known only from the index.
  const forks = at > 0 ? known.slice(0, at) : await storedForks(parts.store, { shard, epoch }, parts.signal);
  for (const each of epochsOf({ epoch, forks }))
    yield* new ShardIndex(parts, { shard, epoch: each }, nextSeq).objectsWith(ranges, forkSeqOf({ forks }, each));
}

/**
 * Returns whether the read's range may include records of an earlier topic of this name, which pages leave out. Seqs
 * and tokens always refer to the present topic.
 */
async function mayReachEarlier(start: ReadStart, shard: (index: number) => Promise<ShardArchive>): Promise<boolean> {
  if (start.type === 'since') return !(await (await shard(0)).hasFileBefore(start.timeMs));
  return start.type === 'edge' || start.type === 'last';
}

/** The caller's right was checked for the topic that the request names. */
function requireTopic({ name, topic }: ExportedTopic, named: string): void {
  if (topic === named) return;
  const message = `Export ${JSON.stringify(name)} is not of topic ${JSON.stringify(named)}. \`logboom export list\` shows each export's topic.`;
  throw new LogboomError('INVALID_ARGUMENT', message, { facts: { field: 'archive', archive: name } });
}

interface EarlierShard extends ExportedShard {
  readonly shard: number;
}

/**
 * An export outlives its topic. Returns the exported histories of earlier topics with the same name.
 *
 * @param present is indexed by shard. An earlier topic may have had more shards.
 */
async function earlierHistories(
  store: ObjectStore,
  present: readonly ExportedShard[],
  signal: AbortSignal,
): Promise<StoredHistory[]> {
  const ofShards = await inParallel(present, { width: shardsAtOnce }, async ({ epoch, forks = [] }, _, shard) => {
    const others = await otherHistories(
      store,
      { fromShard: shard, toShard: shard + 1 },
      epochsOf({ epoch, forks }),
      signal,
    );
    // The forks of a stream that is deleted, or does not respond, are known only from the index.
    const own = others.length > 0 && forks.length === 0 ? await storedForks(store, { shard, epoch }, signal) : forks;
    return others.filter((other) => !areRelated(other, { epoch, forks: own }));
  });
  const beyond = await otherHistories(store, { fromShard: present.length, toShard: topicShardsMax }, [], signal);
  return [...ofShards.flat(), ...beyond];
}

/**
 * Returns one shard for each stream, oldest first. Where restores have left a stream several histories, the one that
 * was appended to last counts.
 */
async function earlierShards(
  store: ObjectStore,
  histories: readonly StoredHistory[],
  signal: AbortSignal,
): Promise<EarlierShard[]> {
  const isContinued = ({ shard, epoch }: StoredHistory): boolean =>
    histories.some((other) => other.shard === shard && other.forks.some((fork) => fork.epoch === epoch));
  const heads = histories.filter((history) => !isContinued(history));
  const ends = await inParallel(heads, { width: shardsAtOnce }, async (history) => {
    let end = { nextSeq: 0, lastAppendMs: 0 };
    for await (const { toSeq, lastAppendMs } of entriesFrom(store, history, 0, signal))
      end = { nextSeq: toSeq, lastAppendMs };
    return { ...history, ...end };
  });
  ends.sort((one, other) => one.lastAppendMs - other.lastAppendMs);
  return ends.filter(
    (end, at) => !ends.slice(at + 1).some((later) => later.shard === end.shard && areRelated(later, end)),
  );
}
