/**
 * Decodes small groups on the main thread, where that costs less than the trip to a worker and back. That thread runs
 * consensus, so the work is bounded in size and in time, and everything unusual is left to a worker.
 */
import { compressOnMainThread } from '../../lib/zstd/server-zstd.js';
import { GroupDecoder, type DecodedGroup, type DecoderTools, type RequestJob } from './group-decoder.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { IngestLimits } from './limits.js';
import type { Write } from './write.js';

/** This limit holds before and after decompression. `RecordWriter` derives its limit on the records from it. */
const bodyBytesMax = 8 * 1024;
/** A sender chooses options, such as a key or the names of fields, and a format may go through them for every record. */
const optionCharactersMax = 1024;
const groupBytesMax = 64 * 1024;
/** Decoding spends a credit of time, which grows by this share of the time that the thread does not decode. */
const creditRate = 0.5;
const creditMsMax = 100;
/** The decoders of these encodings stop at the limit, and are cheap to load. */
const boundedEncodings: ReadonlySet<string> = new Set(['gzip', 'deflate', 'snappy']);

export class InlineDecoder {
  readonly #clock: Clock;
  readonly #limits: IngestLimits;
  readonly #formats = new Map<string, Write['format']>();
  readonly #tools: DecoderTools = {
    formats: this.#formats,
    compressZstd: compressOnMainThread,
    decompressZstd: () => undefined,
    mustStop: (bytes) => bytes >= 2 * groupBytesMax || this.#clock.monotonicMs() >= this.#deadlineMs,
  };
  #creditMs = creditMsMax;
  #deadlineMs = 0;
  #endedMs: number;

  constructor(clock: Clock, { bodyBytes, nesting, records }: IngestLimits) {
    this.#clock = clock;
    this.#endedMs = clock.monotonicMs();
    this.#limits = { bodyBytes: Math.min(bodyBytes, bodyBytesMax), nesting, records };
  }

  /** Returns undefined if a worker must decode the writes. */
  decode(writes: readonly Write[], requests: readonly RequestJob[]): DecodedGroup | undefined {
    let bytes = 0;
    for (const write of writes) {
      bytes += write.body.bytes.length;
      if (bytes > groupBytesMax || !isBounded(write)) return undefined;
      this.#formats.set(write.format.name, write.format);
    }
    const startedMs = this.#clock.monotonicMs();
    const creditMs = Math.min(creditMsMax, this.#creditMs + creditRate * (startedMs - this.#endedMs));
    if (creditMs <= 0) return undefined;
    this.#deadlineMs = startedMs + creditMs;
    const first = writes[0] as Write;
    const body = writes.length === 1 ? first.body.bytes : Buffer.concat(writes.map((write) => write.body.bytes));
    try {
      const job = { body, requests, limits: this.#limits, routing: first.routing };
      const decoded = new GroupDecoder(job, this.#tools).decode();
      const { outcomes } = decoded;
      // A refusal may come from the lower limit here, so only a worker's refusal counts.
      return outcomes.length < writes.length || outcomes.some((outcome) => 'refusal' in outcome) ? undefined : decoded;
    } catch {
      // The worker meets the same fault, and its pool logs it and fails only the request that caused it.
      return undefined;
    } finally {
      this.#endedMs = this.#clock.monotonicMs();
      this.#creditMs = this.#deadlineMs - this.#endedMs;
    }
  }
}

function isBounded({ body, encodings, timing, options, plan }: Write): boolean {
  // Users' patterns never run on the thread that runs consensus.
  if (plan !== undefined) return false;
  if (body.bytes.length > bodyBytesMax || charactersOf(options) > optionCharactersMax) return false;
  // The search for times in lines runs many regular expressions, and each zone that a sender names is slow to load.
  if ((timing.mode ?? 'none') !== 'none' || timing.zone !== undefined || timing.given !== undefined) return false;
  return encodings === undefined || encodings.every((name) => boundedEncodings.has(name));
}

/** Estimates the size of plain data. */
function charactersOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  return Object.values(value).reduce<number>((sum, item) => sum + 8 + charactersOf(item), 0);
}
