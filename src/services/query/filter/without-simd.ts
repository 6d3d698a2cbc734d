/**
 * The functions of the `.wat` files, which document them, for processors without SIMD. They must give the same results,
 * because nodes of both kinds read each other's filters.
 */
import type { WasmHeap } from './wasm.js';

export interface ProbeFunctions {
  probe(at: number, end: number, fold: number, a: number, b: number, c: number, toB: number, toC: number): number;
}

export interface KeyFunctions {
  readonly sample: (at: number, end: number, out: number) => number;
  readonly insert: (at: number, end: number, table: number, mask: number, out: number) => number;
}

export interface WordFunctions {
  readonly fold: (at: number, end: number, out: number) => number;
  readonly split: (at: number, end: number, out: number) => number;
}

export function probeWithoutSimd(memory: WasmHeap): ProbeFunctions {
  return {
    probe(from, end, fold, a, b, c, toB, toC) {
      const { heap } = memory;
      for (let at = from; at < end; at += 1) {
        if (((heap[at] as number) | fold) !== a) continue;
        if (((heap[at + toB] as number) | fold) === b && ((heap[at + toC] as number) | fold) === c) return at;
      }
      return end;
    },
  };
}

const caseBits = 0x20202020;
const lowHash = 0x10000000;
const windowGrams = 9;

export function keysWithoutSimd(memory: WasmHeap): KeyFunctions {
  let view: DataView = new DataView(new ArrayBuffer(0));
  const currentView = (): DataView =>
    view.buffer === memory.heap.buffer ? view : (view = new DataView(memory.heap.buffer));
  const window = new Int32Array(windowGrams);
  return {
    sample(from, end, start) {
      const words = currentView();
      // The window begins as zeros, which keeps incomplete windows out.
      window.fill(0);
      let [out, least] = [start, 0];
      for (let at = from, slot = 0; at < end; at += 1, slot = slot === windowGrams - 1 ? 0 : slot + 1) {
        const head = Math.imul(words.getInt32(at, true) | caseBits, 0x9e3779b1);
        const hash = Math.imul(head ^ (head >>> 15) ^ (words.getInt32(at + 4, true) | caseBits), 0x85ebca6b) >>> 1;
        const [before, leaving] = [least, window[slot]];
        window[slot] = hash;
        least = leaving === before ? leastOf(window) : Math.min(before, hash);
        if (hash >= lowHash && (least < lowHash || least === before)) continue;
        words.setInt32(out, hash < lowHash ? hash : least, true);
        out += 4;
      }
      return out;
    },
    insert(from, end, table, mask, start) {
      const words = currentView();
      let out = start;
      for (let at = from; at < end; at += 4) {
        const key = words.getInt32(at, true);
        let slot = ((key ^ (key >>> 14)) << 2) & mask;
        while ((words.getInt32(table + slot, true) ^ key) > 0) slot = (slot + 4) & mask;
        if (words.getInt32(table + slot, true) === key) continue;
        words.setInt32(table + slot, key, true);
        words.setInt32(out, key, true);
        out += 4;
      }
      return out;
    },
  };
}

function leastOf(hashes: Int32Array): number {
  let least = hashes[0] as number;
  for (let at = 1; at < hashes.length; at += 1) least = Math.min(least, hashes[at] as number);
  return least;
}

const foldedBytes = Uint8Array.from({ length: 256 }, (_, byte) => {
  if (byte >= 0x30 && byte <= 0x39) return 0x30;
  return byte >= 0x80 ? byte : (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a ? byte | 0x20 : 0;
});

/** This `split` remembers no words. Its caller gets the same ones, only more often. */
export function wordsWithoutSimd(memory: WasmHeap): WordFunctions {
  return {
    fold(from, end, start) {
      const { heap } = memory;
      const isDigit = (at: number): boolean => foldedBytes[heap[at] as number] === 0x30;
      let out = start;
      for (let at = from; at < end; at += 1) {
        const byte = heap[at] as number;
        heap[out++] = byte === 0x2e && isDigit(at - 1) && isDigit(at + 1) ? byte : (foldedBytes[byte] as number);
      }
      heap[out] = 0;
      return out + 1;
    },
    split(from, end, start) {
      const { heap } = memory;
      let out = start;
      for (let at = from; at < end; at += 1) {
        const word = at;
        while (heap[at] !== 0) at += 1;
        if (at - word >= 3) out = heap.writeUInt32LE(word, out);
      }
      return out;
    },
  };
}
