/**
 * Throttles the indexing of a stream's newest records. A fast stream waits until it can fill a final segment, or every
 * record would be built twice.
 */
import { finalShare } from './build-choice.js';

/** A stream is fast if it fills a final segment within this many intervals. */
const waitedIntervalsMax = 3;
/** The rate varies, and a segment just short of final is built again. */
const margin = 1.2;

/** Less than this share of a block costs a search little, and would make many tiny files. */
export const endShareMin = 1 / 8;
const fewStreams = 32;

/**
 * Returns the multiple of `endShareMin` that new records must reach on a node with this many streams, up to a whole
 * block. A small file costs twice as much for each byte, and is built again when it is merged. For many streams that
 * would cost more than their appends.
 */
export const endWeightFactor = (streams: number): number =>
  Math.min(1 / endShareMin, Math.max(1, streams / fewStreams));

export class TailThrottle {
  readonly #finalWeight: number;
  readonly #intervalMs: number;
  #builtAtMs = -Infinity;
  #waitsUntilMs = -Infinity;
  #seenSeq = -1;

  constructor(weightMax: number, intervalMs: number) {
    this.#finalWeight = margin * finalShare * weightMax;
    this.#intervalMs = intervalMs;
  }

  built(weight: number, nowMs: number): void {
    const fillsMs = (Math.max(this.#intervalMs, nowMs - this.#builtAtMs) * this.#finalWeight) / weight;
    this.#waitsUntilMs = fillsMs <= waitedIntervalsMax * this.#intervalMs ? nowMs + fillsMs : -Infinity;
    this.#builtAtMs = nowMs;
  }

  /** The indexer calls this once per poll. A stream that has stopped growing waits no longer. */
  waits(nextSeq: number, nowMs: number): boolean {
    const hasGrown = nextSeq !== this.#seenSeq;
    this.#seenSeq = nextSeq;
    return hasGrown && nowMs < this.#waitsUntilMs;
  }
}
