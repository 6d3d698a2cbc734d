import { describe, expect, it } from 'vitest';
import { decodeTailToken, encodeTailToken } from '../../../../src/services/query/fan-out/tail-token.js';

const positions = [
  { stream: 'web', epoch: 2 ** 53 - 1, seq: 0 },
  { stream: 'web#1', epoch: 7, seq: 2 ** 40 },
  { stream: '日志', epoch: 1, seq: 5 },
  { stream: '日本', epoch: 1, seq: 6 },
];
const invalid = expect.objectContaining({ reason: 'PAGE_TOKEN_INVALID' }) as Error;

describe('a tail token', () => {
  it('holds its positions, and is not empty without any', () => {
    expect(decodeTailToken(encodeTailToken(positions))).toEqual(positions);
    const timed = [...positions, { stream: 'x', epoch: 1, seq: 1, lastAppendMs: 1_800_000_000_000 }];
    expect(decodeTailToken(encodeTailToken(timed))).toEqual(timed);
    expect(encodeTailToken([])).not.toBe('');
    expect(decodeTailToken(encodeTailToken([]))).toEqual([]);
  });

  it("has a topic's name once", () => {
    const shards = Array.from({ length: 100 }, (_, index) => ({
      stream: `${'x'.repeat(200)}#${index}`,
      epoch: 1,
      seq: 1,
    }));
    expect(encodeTailToken(shards).length).toBeLessThan(1200);
  });

  it('is refused with more shards than a query can have', () => {
    const token = encodeTailToken(Array.from({ length: 50_001 }, () => ({ stream: 'web', epoch: 1, seq: 1 })));
    expect(() => decodeTailToken(token)).toThrow(/more shards than/);
  });

  it('is refused when it was cut or altered anywhere', () => {
    const token = encodeTailToken(positions);
    for (let at = 0; at < token.length; at += 1) {
      const altered = token.slice(0, at) + (token[at] === 'A' ? 'B' : 'A') + token.slice(at + 1);
      expect(() => decodeTailToken(altered)).toThrow(invalid);
      expect(() => decodeTailToken(token.slice(0, at))).toThrow(invalid);
    }
  });
});
