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
