/** What is appended: log text, and bytes that do not compress. */
import { randomBytes } from 'node:crypto';
import { readText } from '../corpus/corpus.js';

export type PayloadKind = 'text' | 'random';

export interface Payloads {
  /** What `text` stands for in this run. */
  readonly textSource: string;
  /** Values of `bytes` each, all different, cycling. */
  next(kind: PayloadKind, bytes: number): Buffer;
}

const randomPoolBytes = 64 << 20;

export function makePayloads(): Payloads {
  const text = readText();
  const pools: Record<PayloadKind, Buffer> = { text: text.bytes, random: randomBytes(randomPoolBytes) };
  const positions: Record<PayloadKind, number> = { text: 0, random: 0 };
  return {
    textSource: text.source,
    next: (kind, bytes) => {
      const pool = pools[kind];
      // An odd step, so that the second pass over the pool cuts other values than the first.
      if (positions[kind] + bytes > pool.length)
        positions[kind] = (positions[kind] + bytes + 7919) % (pool.length - bytes);
      const at = positions[kind];
      positions[kind] = at + bytes;
      return pool.subarray(at, at + bytes);
    },
  };
}
