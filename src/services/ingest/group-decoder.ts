/** Turns the bodies of a group of requests into compressed batches. */
import { ByteBuffer } from '../../lib/base/byte-buffer.js';
import { LogboomError } from '../../lib/base/errors.js';
import { freeBytes } from '../../lib/platform/free-bytes.js';
import { BatchMaker } from './batch-maker.js';
import { decompressBody, type Decompress } from './content-encoding.js';
import { GroupBatches, type BatchesOfShard } from './group-batches.js';
import { LabelSets } from './label-sets.js';
import { RecordWriter, type Remarks, type Routing, type Workspace } from './record-writer.js';
import type { Format } from './format.js';
import type { IngestLimits } from './limits.js';
import type { TakenTimes, Timing } from './record-times.js';
import type { OpenRules, RulePlan, RuleReport } from './rules.js';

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
  readonly plan?: RulePlan | undefined;
}

export interface DecodedRequest {
  readonly accepted: number;
  readonly remarks: Remarks | undefined;
  /** The return value of `Format.decode`. */
  readonly report: unknown;
  readonly ruled?: RuleReport;
  /** This is set for a producer's request whose records do not keep their time fields. */
  readonly takenTimes?: TakenTimes;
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

/** The parts of a decoder that differ between a worker and the main thread. */
export interface DecoderTools {
  readonly formats: ReadonlyMap<string, Format<never, RecordWriter, unknown>>;
  readonly compressZstd: (bytes: Buffer) => Uint8Array;
  readonly decompressZstd: Decompress;
  /** A job with a plan needs this. */
  readonly openRules?: OpenRules | undefined;
  /** Whether to begin no further request after handling this many bytes. A small body may unpack to a large one. */
  readonly mustStop: (bytes: number) => boolean;
}

// A thread keeps these between groups, because new ones cost more than a small request does.
const keptLabelSets = new LabelSets();
const fields = new ByteBuffer(4096);

export class GroupDecoder {
  readonly #job: DecodeJob;
  readonly #tools: DecoderTools;
  readonly #workspace: Workspace;
  readonly #batches: GroupBatches;
  #contentBytes = 0;

  constructor(job: DecodeJob, tools: DecoderTools) {
    this.#job = job;
    this.#tools = tools;
    const { isPinned, hasLabelCodec } = job.routing;
    const maker = new BatchMaker(job.limits.records, hasLabelCodec, tools.compressZstd);
    // A producer's repeat must give the same bytes, so they must not depend on when the cache of label sets overflows.
    this.#workspace = { maker, labelSets: isPinned ? new LabelSets() : keptLabelSets, fields };
    this.#batches = new GroupBatches(maker);
  }

  decode(): DecodedGroup {
    const { body, requests } = this.#job;
    const outcomes: (DecodedRequest | RefusedRequest)[] = [];
    let start = 0;
    for (const request of requests) {
      outcomes.push(this.#request(outcomes.length, request, body.subarray(start, (start += request.bodyBytes))));
      if (this.#tools.mustStop(Math.max(this.#contentBytes, this.#batches.bytes))) break;
    }
    fields.reset(0);
    return { body, outcomes, shards: this.#batches.finish() };
  }

  /** A request's records join the shared batches only after the whole request has been decoded. */
  #request(place: number, request: RequestJob, body: Uint8Array): DecodedRequest | RefusedRequest {
    const { limits, routing, plan } = this.#job;
    const rules =
      plan && (this.#tools.openRules as OpenRules)(plan, this.#workspace.labelSets, limits.records.recordBytesMax);
    const { shardCount, isPinned, hasLabelCodec } = routing;
    const { defaultShard } = request;
    const out = new RecordWriter(
      limits,
      { shardCount, defaultShard, isPinned, hasLabelCodec },
      request,
      this.#workspace,
      rules,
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
    const ruled = accepted > 0 ? rules?.report() : undefined;
    if (!ruled?.missing.size) shards.forEach((batches, shard) => this.#batches.add(place, shard, batches));
    const decoded = ruled ? { accepted, remarks, report, ruled } : { accepted, remarks, report };
    return isPinned && out.times.taken ? { ...decoded, takenTimes: out.times.taken } : decoded;
  }

  #read({ format: name, encodings = [], options }: RequestJob, body: Uint8Array, out: RecordWriter): unknown {
    const format = this.#tools.formats.get(name);
    if (format === undefined) throw new Error(`the workers have no format ${name}`);
    const content = decompressBody(body, encodings, this.#job.limits.bodyBytes, this.#tools.decompressZstd);
    this.#contentBytes += content.length;
    try {
      return format.decode(content, out, options as never);
    } finally {
      if (content !== body && content.buffer !== body.buffer) freeBytes(content);
    }
  }
}
