/**
 * Chooses the stripes of a filter to fetch from the repository. A request costs more than its bytes, and any key of a needle can
 * rule a block out. So it pays to test the keys whose stripes lie close together, with one request for all of them.
 */

export interface NeedleKey {
  readonly stripe: number;
  readonly isFetched: boolean;
}

/** These stripes are fetched with one request, from the first to the last. */
export type StripeWindow = readonly [first: number, last: number];

/** A window has at most four times the bytes of the four stripes that an id needs. */
const windowStripesMax = 16;
/** When so few blocks have passed so many keys, they most likely have the needle, and further keys would be wasted. */
const likely = { blocks: 2, keys: 6 };

/**
 * Returns no window if the blocks are to be read without further tests.
 *
 * @param keys the most selective first. One at least is not fetched.
 * @param keysPerRound the number of keys that mostly rule out all blocks of a segment, or Infinity if all are needed
 * @param blocksLeft the number of blocks that the fetched keys do not rule out
 */
export function nextWindows(keys: readonly NeedleKey[], keysPerRound: number, blocksLeft: number): StripeWindow[] {
  const absent = stripesToFetch(keys);
  const tested = keys.length - absent.length;
  if (keysPerRound === Infinity) return absent.map((stripe) => [stripe, stripe]);
  if (tested === 0) return [bestWindow(absent, absent.slice(0, keysPerRound), keysPerRound + 1)];
  if (blocksLeft <= likely.blocks)
    return tested >= likely.keys ? [] : [bestWindow(absent, absent, Math.min(keysPerRound, likely.keys - tested))];
  // The tested keys are common, as those of a counter's first digits are, so the order decides. Each round doubles the keys.
  const next = keys.findIndex(({ isFetched }) => !isFetched);
  const round = keys.slice(0, next < keysPerRound ? keysPerRound : 2 * next);
  return stripesToFetch(round).map((stripe) => [stripe, stripe]);
}

const stripesToFetch = (keys: readonly NeedleKey[]): number[] =>
  keys.filter(({ isFetched }) => !isFetched).map(({ stripe }) => stripe);

/** Returns the shortest window with `count` of the stripes, or with as many as fit. It has one of the `preferred`. */
function bestWindow(stripes: readonly number[], preferred: readonly number[], count: number): StripeWindow {
  const sorted = stripes.toSorted((a, b) => a - b);
  const windows = sorted
    .slice(count - 1)
    .map((last, at): StripeWindow => [sorted[at] as number, last])
    .filter(([first, last]) => last - first < windowStripesMax && preferred.some((at) => first <= at && at <= last))
    .sort((a, b) => a[1] - a[0] - (b[1] - b[0]));
  return windows[0] ?? bestWindow(stripes, preferred, count - 1);
}
