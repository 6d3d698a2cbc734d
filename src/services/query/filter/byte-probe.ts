/**
 * Searches for a short needle, 16 positions at a time. `Buffer.indexOf` cannot ignore case, takes no end, and stops at each
 * occurrence of a needle's first byte, which is slow for a common letter.
 */
import type { Literal } from '../common/records.js';
import { loadModule, WasmInstance } from '../../../lib/platform/wasm.js';
import { compiled, type KernelFunctions } from './compiled.js';

/** This limit bounds the work for each position. */
export const probeBytesMax = 64;

/** Setting this bit makes an ASCII letter lower case. */
const caseBit = 0x20;
/** The memory begins with the needles of this many probes, which take turns in the slots. The text follows. */
const slotCount = 256;
const textAt = slotCount * probeBytesMax;
/** The last SIMD loads may read this far beyond the text. */
const slackBytes = 32;

const wasm = new WasmInstance<KernelFunctions>(loadModule(compiled));
const { probe } = wasm.functions;
const slotOwners = new Array<Probe | undefined>(slotCount).fill(undefined);
let probeCount = 0;
let lastBuffer: Buffer | undefined;
let loaded: Uint8Array | undefined;

/**
 * Returns a buffer that probes search without copying. It is valid until the next call, or until a probe gets other bytes.
 */
export function probeBuffer(bytes: number): Buffer {
  wasm.reserve(textAt + bytes + slackBytes);
  loaded = lastBuffer = wasm.heap.subarray(textAt, textAt + bytes);
  return lastBuffer;
}

export const isProbeBuffer = (bytes: Uint8Array): boolean => bytes === lastBuffer;

export class Probe {
  /** The probe searches for this many of the literal's first bytes. */
  readonly length: number;
  readonly #needle: Uint8Array;
  readonly #fold: number;
  readonly #slot = probeCount++ % slotCount;

  constructor({ bytes, ignoresCase }: Literal) {
    this.#needle = Uint8Array.from(bytes.subarray(0, probeBytesMax));
    this.length = this.#needle.length;
    this.#fold = ignoresCase ? caseBit : 0;
  }

  /**
   * Returns the index of the first occurrence in `bytes[start, end)`, or -1. The needle must not be empty. Unless it is the last
   * `probeBuffer`, `bytes` is copied the first time, and must not change between calls.
   */
  find(bytes: Uint8Array, start: number, end: number): number {
    const to = textAt + end - this.length + 1;
    if (bytes !== loaded || slotOwners[this.#slot] !== this) this.#load(bytes);
    const place = probe(textAt + start, to, this.#slot * probeBytesMax, this.length, this.#fold);
    return place < to ? place - textAt : -1;
  }

  #load(bytes: Uint8Array): void {
    if (bytes !== loaded) probeBuffer(bytes.length).set(bytes);
    loaded = bytes;
    wasm.heap.set(this.#needle, this.#slot * probeBytesMax);
    slotOwners[this.#slot] = this;
  }
}
