/**
 * The part of the sink that runs in a worker thread. It turns the bodies of a group of requests into compressed
 * batches.
 */
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { LogboomError } from '../../lib/base/errors.js';
import { freeBytes } from '../../lib/platform/free-bytes.js';
import { BatchMaker } from './batch-maker.js';
import { decompressBody } from './content-encoding.js';
import { GroupBatches, type BatchesOfShard } from './group-batches.js';
import { LabelSets } from './label-sets.js';
import { RecordWriter } from './record-writer.js';
import type { Task } from '../../lib/platform/worker-pool.js';
import type { Format } from './format.js';
import type { IngestLimits } from './limits.js';
import type { Timing } from './record-times.js';
import type { Remarks, Routing, Workspace } from './record-writer.js';

export interface RequestJob extends Timing {
  readonly format: string;
  readonly options: unknown;
  readonly bodyBytes: number;
  readonly encodings: readonly string[] | undefined;
  readonly defaultShard: number;
}

export interface DecodeJob {
  /** The bodies of the requests, one after the other. */
  readonly body: Uint8Array;
  readonly requests: readonly RequestJob[];
  readonly limits: IngestLimits;
  readonly routing: Omit<Routing, 'defaultShard'>;
}

export interface DecodedRequest {
  readonly accepted: number;
  readonly remarks: Remarks | undefined;
  /** The return value of `Format.decode`. */
  readonly report: unknown;
}

/** A refusal is sent as plain data, because an error loses its class between threads. */
export interface RefusedRequest {
  readonly refusal: Pick<LogboomError, 'reason' | 'message' | 'facts'>;
}

export interface DecodedGroup {
  /** The body is returned to the sink, which may have to route it again. */
  readonly body: Uint8Array;
  /** The outcomes of the first requests, at least one. The remaining requests are left for another task. */
  readonly outcomes: readonly (DecodedRequest | RefusedRequest)[];
  readonly shards: readonly BatchesOfShard[];
}

export type DecodeTask = Task<DecodeJob, DecodedGroup> & { readonly name: 'decode' };

/** A small body may unpack to a large one. A task begins no further request once it has handled this many bytes. */
const taskBytesMax = 8 * 2 ** 20;

export function decodeTask(formats: readonly Format<never>[]): DecodeTask {
  const byName = new Map(formats.map((format) => [format.name, format]));
  return {
    name: 'decode',
    run: (job) => new GroupDecoder(job, byName).decode(),
    moved: ({ body }) => [body.buffer as ArrayBuffer],
  };
}

class GroupDecoder {
  readonly #job: DecodeJob;
  readonly #formats: ReadonlyMap<string, Format<never>>;
  readonly #workspace: Workspace;
  readonly #batches: GroupBatches;
  #contentBytes = 0;

  constructor(job: DecodeJob, formats: ReadonlyMap<string, Format<never>>) {
    this.#job = job;
    this.#formats = formats;
    const { shardCount, hasLabelCodec } = job.routing;
    const maker = new BatchMaker(job.limits.records, hasLabelCodec);
    this.#workspace = { maker, labelSets: new LabelSets(shardCount), fields: new ByteBuffer(4096) };
    this.#batches = new GroupBatches(maker);
  }

  decode(): DecodedGroup {
    const { body, requests } = this.#job;
    const outcomes: (DecodedRequest | RefusedRequest)[] = [];
    let start = 0;
    for (const request of requests) {
      outcomes.push(this.#request(outcomes.length, request, body.subarray(start, (start += request.bodyBytes))));
      if (Math.max(this.#contentBytes, this.#batches.bytes) >= taskBytesMax) break;
    }
    return { body, outcomes, shards: this.#batches.finish() };
  }

  /** A request's records join the shared batches only after the whole request has been decoded. */
  #request(place: number, request: RequestJob, body: Uint8Array): DecodedRequest | RefusedRequest {
    const { limits, routing } = this.#job;
    const { shardCount, isPinned, hasLabelCodec } = routing;
    const { defaultShard } = request;
    const out = new RecordWriter(
      limits,
      { shardCount, defaultShard, isPinned, hasLabelCodec },
      request,
      this.#workspace,
    );
    let report: unknown;
    try {
      report = this.#read(request, body, out);
    } catch (error) {
      if (!(error instanceof LogboomError)) throw error;
      // The work that the oversized request took is unknown, so the task ends here.
      if (error.reason === 'REQUEST_TOO_LARGE') this.#contentBytes = Infinity;
      return { refusal: { reason: error.reason, message: error.message, facts: error.facts } };
    }
    const { shards, accepted, remarks } = out.finish();
    shards.forEach((batches, shard) => this.#batches.add(place, shard, batches));
    return { accepted, remarks, report };
  }

  #read({ format: name, encodings = [], options }: RequestJob, body: Uint8Array, out: RecordWriter): unknown {
    const format = this.#formats.get(name);
    if (format === undefined) throw new Error(`the workers have no format ${name}`);
    const content = decompressBody(body, encodings, this.#job.limits.bodyBytes);
    this.#contentBytes += content.length;
    try {
      return format.decode(content, out, options as never);
    } finally {
      if (content.buffer !== body.buffer) freeBytes(content);
    }
  }
}
