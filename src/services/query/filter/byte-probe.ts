/**
 * Searches for three bytes at given distances, 16 positions at a time. `Buffer.indexOf` cannot ignore case, and stops
 * at each occurrence of a needle's first byte, which is slow for a common letter.
 */
import { compiled, type KernelFunctions } from './compiled.js';
import { loadModule, WasmInstance } from './wasm.js';

export interface Probe {
  /** Bits that are set in each byte before it is compared. */
  readonly fold: number;
  /** The bytes to find, with the bits of `fold` set. */
  readonly bytes: readonly [number, number, number];
  /** The distances of the second and third byte from the first, at most `distanceMax`. */
  readonly distances: readonly [number, number];
}

export const distanceMax = 31;

const wasm = new WasmInstance<KernelFunctions>(loadModule(compiled));
const { functions } = wasm;
/** The last SIMD loads may read this far beyond the bytes. */
const slackBytes = 16 + distanceMax;

let loaded: Uint8Array | undefined;

/**
 * Returns a buffer that `findProbe` searches without copying. It is valid until the next call, or until `findProbe`
 * gets other bytes.
 */
export function probeBuffer(bytes: number): Buffer {
  wasm.reserve(bytes + slackBytes);
  const buffer = wasm.heap.subarray(0, bytes);
  loaded = buffer;
  return buffer;
}

/**
 * Returns the first position in `[from, to)` where the probe's bytes are, or -1. The probe must lie within `bytes` for
 * each of these positions. Unless it is the last `probeBuffer`, `bytes` is copied the first time, and must not change
 * between calls.
 */
export function findProbe(probe: Probe, bytes: Uint8Array, from: number, to: number): number {
  if (from >= to) return -1;
  if (bytes !== loaded) {
    probeBuffer(bytes.length).set(bytes);
    loaded = bytes;
  }
  const { bytes: wanted, distances } = probe;
  const place = functions.probe(from, to, probe.fold, wanted[0], wanted[1], wanted[2], distances[0], distances[1]);
  return place < to ? place : -1;
}
