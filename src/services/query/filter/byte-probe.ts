/**
 * Looks for three bytes at given distances, 16 places at a time. It is WebAssembly because JavaScript has no SIMD, and
 * `Buffer.indexOf` cannot ignore case and stops at each occurrence of a needle's first byte, which is slow for a common letter.
 * The module is so small that it is assembled here (https://webassembly.github.io/spec/core/binary/).
 */

/** Node's types lack it. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object) => { exports: Exports };
};

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): void };
  /** The first place from `at` on that has the bytes, or one at or beyond `end`. */
  probe(at: number, end: number, fold: number, a: number, b: number, c: number, toB: number, toC: number): number;
}

export interface Probe {
  /** Bits that are set in each byte before it is compared. */
  readonly fold: number;
  /** With the bits of `fold`. */
  readonly bytes: readonly [number, number, number];
  /** Of the second and the third from the first; at most `distanceMax`. */
  readonly distances: readonly [number, number];
}

export const distanceMax = 31;

const [i32, v128] = [0x7f, 0x7b];
const op = {
  loop: [0x03, 0x40],
  if: [0x04, 0x40],
  end: [0x0b],
  continueIf: [0x0d, 0],
  return: [0x0f],
  get: (local: number) => [0x20, local],
  set: (local: number) => [0x21, local],
  tee: (local: number) => [0x22, local],
  sixteen: [0x41, 16],
  isLess: [0x49],
  trailingZeros: [0x68],
  add: [0x6a],
  load16: [0xfd, 0x00, 0, 0],
  splat16: [0xfd, 0x0f],
  equal16: [0xfd, 0x23],
  and16: [0xfd, 0x4e],
  or16: [0xfd, 0x50],
  bitmask16: [0xfd, 0x64],
};

/** The parameters of `probe`, one i32 and four v128. */
const [at, end, fold, a, b, c, toB, toC, bits, folds, as, bs, cs] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12];
const locals = [2, 1, i32, 4, v128];

const splat = (from: number, to: number): number[][] => [op.get(from), op.splat16, op.set(to)];
const loadedEquals = (wanted: number): number[][] => [op.load16, op.get(folds), op.or16, op.get(wanted), op.equal16];
const code = [
  [...splat(fold, folds), ...splat(a, as), ...splat(b, bs), ...splat(c, cs)],
  [op.loop],
  [op.get(at), ...loadedEquals(as)],
  [op.get(at), op.get(toB), op.add, ...loadedEquals(bs), op.and16],
  [op.get(at), op.get(toC), op.add, ...loadedEquals(cs), op.and16],
  [op.bitmask16, op.tee(bits), op.if, op.get(at), op.get(bits), op.trailingZeros, op.add, op.return, op.end],
  [op.get(at), op.sixteen, op.add, op.tee(at), op.get(end), op.isLess, op.continueIf],
  [op.end],
  [op.get(at), op.end],
].flat(2);

/** With its length before it, as a varint of two bytes. */
const sized = (bytes: readonly number[]): number[] => [(bytes.length & 0x7f) | 0x80, bytes.length >> 7, ...bytes];
const named = (name: string): number[] => sized([...Buffer.from(name)]);
const sections = {
  header: [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
  types: [1, ...sized([1, 0x60, ...sized(Array<number>(8).fill(i32)), 1, i32])],
  functions: [3, ...sized([1, 0])],
  memories: [5, ...sized([1, 0, 1])],
  exports: [7, ...sized([2, ...named('probe'), 0, 0, ...named('memory'), 2, 0])],
  code: [10, ...sized([1, ...sized([...locals, ...code])])],
};

const wasm = new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.from(Object.values(sections).flat()))).exports;
const pageBytes = 2 ** 16;
/** How far the last loads may reach beyond the bytes. */
const slackBytes = 16 + distanceMax;

let heap = Buffer.from(wasm.memory.buffer);
let loaded: Uint8Array | undefined;

/** Bytes that `findProbe` searches where they are. They last until the next call, or until it is given other bytes. */
export function probedRoom(bytes: number): Buffer {
  const missing = bytes + slackBytes - heap.length;
  if (missing > 0) {
    wasm.memory.grow(Math.ceil(missing / pageBytes));
    heap = Buffer.from(wasm.memory.buffer);
  }
  const room = heap.subarray(0, bytes);
  loaded = room;
  return room;
}

/**
 * The first place in `[from, to)` where the probe's bytes are, or -1. They must lie within `bytes` for each of these places.
 * Unless it is the last `probedRoom`, `bytes` is copied the first time, and must not change between calls.
 */
export function findProbe(probe: Probe, bytes: Uint8Array, from: number, to: number): number {
  if (from >= to) return -1;
  if (bytes !== loaded) {
    probedRoom(bytes.length).set(bytes);
    loaded = bytes;
  }
  const { bytes: wanted, distances } = probe;
  const place = wasm.probe(from, to, probe.fold, wanted[0], wanted[1], wanted[2], distances[0], distances[1]);
  return place < to ? place : -1;
}
