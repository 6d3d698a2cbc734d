import { describe, expect, test } from 'vitest';
import { AdaptiveBatching } from '../../../src/client/append/adaptive-batching.js';

const limits = { gatherBytes: 1000, inFlightBatchesMax: 4 };
/** As many small batches as may be in flight. */
const smallOnes = (gathering: AdaptiveBatching, inFlightBatchesMax = 4): number => {
  let inFlight = 0;
  while (gathering.mayGo(1, inFlight, { ...limits, inFlightBatchesMax })) inFlight += 1;
  return inFlight;
};
const answers = (gathering: AdaptiveBatching, count: number, roundTripMs: number, nowMs = 0): void => {
  for (let index = 0; index < count; index += 1) gathering.answered(roundTripMs, nowMs);
};

describe('what gathers while batches are in flight', () => {
  test('with nothing in flight, every batch goes', () => {
    const gathering = new AdaptiveBatching();
    expect(gathering.mayGo(1, 0, limits)).toBe(true);
    answers(gathering, 1, 1);
    answers(gathering, 100, 500);
    expect(gathering.mayGo(1, 0, limits)).toBe(true);
  });

  test('before the first answer one small batch is in flight', () => {
    expect(smallOnes(new AdaptiveBatching())).toBe(1);
  });

  test('as many as allowed while the round trip is as short as it has been, however long that is', () => {
    for (const roundTripMs of [0.5, 80]) {
      const gathering = new AdaptiveBatching();
      answers(gathering, 20, roundTripMs);
      expect(smallOnes(gathering)).toBe(4);
    }
  });

  test('fewer the longer it has become, and one at least', () => {
    const gathering = new AdaptiveBatching();
    answers(gathering, 1, 2);
    answers(gathering, 100, 4);
    expect(smallOnes(gathering)).toBe(2);
    answers(gathering, 100, 200);
    expect(smallOnes(gathering)).toBe(1);
  });

  test('all again when it has become short again', () => {
    const gathering = new AdaptiveBatching();
    answers(gathering, 1, 2);
    answers(gathering, 100, 200);
    answers(gathering, 100, 2);
    expect(smallOnes(gathering)).toBe(4);
  });

  test('a large batch goes up to the limit of batches and not beyond it', () => {
    const gathering = new AdaptiveBatching();
    answers(gathering, 1, 1);
    answers(gathering, 100, 100);
    const three = { ...limits, inFlightBatchesMax: 3 };
    const mayGo = [0, 1, 2, 3].map((inFlight) => gathering.mayGo(limits.gatherBytes, inFlight, three));
    expect(mayGo).toEqual([true, true, true, false]);
  });

  test('a way that has become longer for good is what counts after two windows', () => {
    const gathering = new AdaptiveBatching();
    answers(gathering, 10, 1, 0);
    answers(gathering, 100, 50, 30_000);
    expect(smallOnes(gathering)).toBe(1);
    answers(gathering, 100, 50, 60_001);
    expect(smallOnes(gathering)).toBe(1);
    answers(gathering, 100, 50, 120_002);
    expect(smallOnes(gathering)).toBe(4);
  });

  test('an appender without numbers keeps one in flight, of any size', () => {
    const gathering = new AdaptiveBatching();
    answers(gathering, 20, 2);
    expect(gathering.mayGo(limits.gatherBytes, 1, { ...limits, inFlightBatchesMax: 1 })).toBe(false);
    expect(smallOnes(gathering, 1)).toBe(1);
  });
});
