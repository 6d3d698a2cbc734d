/** Exports that a test writes by itself into a store in memory, and the archive over them. */
import type { CallContext } from '../../../../src/server/api/common/context.js';
import type { Caller } from '../../../../src/server/auth/authenticator.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { Semaphore } from '../../../../src/lib/async/semaphore.js';
import { ArchiveService, type ArchiveServiceParts } from '../../../../src/services/export/archive/archive-service.js';
import type { ExportedShard, ExportedTopic } from '../../../../src/services/export/archive/types.js';
import { objectName } from '../../../../src/services/export/files/names.js';
import { fileTasks } from '../../../../src/services/export/files/tasks.js';
import type { FileShard, FileSpec, FinishedFile } from '../../../../src/services/export/files/types.js';
import { PooledFileWriters } from '../../../../src/services/export/files/writer.js';
import { loadConfiguration } from '../../../../src/node/index.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { compressZstd, decompressZstd } from '../../../../src/lib/zstd/sync.js';
import { methods, type ResponseOf } from '../../../../src/lib/proto/methods.js';
import type { QueryBatch, SeqRange } from '../../../../src/services/query/common/records.js';
import type { PageRequest } from '../../../contracts/pagination.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { MemoryObjectStore } from '../../../support/memory-object-store.js';
import { inlineWorkers } from '../../../support/query.js';

export const workers = inlineWorkers(fileTasks);
const { configuration } = loadConfiguration({ flags: ['--export-allowed-locations=/exports'] });

export function specOf(more: Partial<FileSpec> = {}): FileSpec {
  return {
    format: 'parquet',
    compression: 'zstd',
    filter: '',
    fields: [],
    allowsFormulas: false,
    partitionBy: 'hour',
    ...more,
  };
}

export function contextOf(caller: Partial<Caller> = {}): CallContext {
  const allowed = { isUnlimited: true, require() {}, mayOn: () => true, mayOnCluster: () => true, leave() {} };
  return {
    signal: new AbortController().signal,
    onFinished: (callback) => callback(),
    limitSending: () => () => {},
    deadlineUnixMs: Infinity,
    authorization: undefined,
    isForwarded: false,
    caller: { ...allowed, ...caller },
  };
}

interface WriteOptions extends Partial<SeqRange>, Partial<Omit<FileShard, 'topic'>> {
  readonly pieceBytes?: number;
}

export class Bucket implements ExportedTopic {
  readonly name: string;
  readonly topic: string;
  readonly spec: FileSpec;
  readonly shards: ExportedShard[] = [];
  readonly objects = new MemoryObjectStore();
  readonly clock = new ManualClock();
  readonly service = archiveService([this], this.clock);

  constructor(spec: Partial<FileSpec> = {}, { name = 'cold', topic = 'web' } = {}) {
    this.name = name;
    this.topic = topic;
    this.spec = specOf(spec);
  }

  store(): Promise<MemoryObjectStore> {
    return Promise.resolve(this.objects);
  }

  /** One file, of all the batches unless a range is given. */
  async encode(batches: readonly QueryBatch[], options: WriteOptions = {}): Promise<FinishedFile> {
    const { shard = 0, epoch = 7, forks, fromSeq = batches[0]!.firstSeq, toSeq, pieceBytes } = options;
    const history = { topic: this.topic, shard, epoch, forks };
    const writer = new PooledFileWriters(workers, pieceBytes).open(this.spec, history, fromSeq);
    await writer.add(batches, toSeq);
    const { appendTimeMs } = batches.findLast(({ firstSeq }) => firstSeq <= fromSeq)!;
    return writer.finish(objectName(this.spec, history, { fromSeq, toSeq: writer.nextSeq }, appendTimeMs));
  }

  /** Stores the file, and moves the shard's position behind it. */
  async write(batches: readonly QueryBatch[], options: WriteOptions = {}): Promise<FinishedFile> {
    const file = await this.encode(batches, options);
    for (const { name, parts } of file.objects) await this.objects.putIfAbsent(name, parts);
    this.shards[options.shard ?? 0] = { epoch: options.epoch ?? 7, nextSeq: file.toSeq };
    return file;
  }

  readonly read = async (request: Partial<PageRequest>): Promise<ResponseOf<'ReadArchive'>> => {
    const bytes = methods.ReadArchive.request.encode({ topic: this.topic, archive: this.name, ...request });
    return methods.ReadArchive.response.decode(await this.service.read(bytes, contextOf()));
  };

  /** Until nothing is cached any more. */
  forget(): void {
    this.clock.nowMs += 3_600_000;
  }
}

export function archiveService(
  exports: readonly ExportedTopic[],
  clock = new ManualClock(),
  more: Partial<ArchiveServiceParts> = {},
): ArchiveService {
  return new ArchiveService({
    catalog: {
      async get(name) {
        const found = exports.find((each) => each.name === name);
        if (found === undefined) throw new LogboomError('INVALID_ARGUMENT', `no export ${name}`);
        return found;
      },
      ofTopic: async (topic) => exports.filter((each) => each.topic === topic),
    },
    workers,
    environment: {
      clock,
      crc32: nodeEnvironmentParts.crc32,
      compressor: {
        compress: async (_codec, bytes) => compressZstd(bytes),
        decompress: async (_codec, bytes, bytesMax) => decompressZstd(bytes, bytesMax)!,
      },
    },
    configuration,
    readBudget: new Semaphore(configuration.read.inFlightBytes),
    ...more,
  });
}
