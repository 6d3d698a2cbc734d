/** How much a test does: little in `npm test` and in CI, everything in the soak (CONTRIBUTING.md). */

/** Set by `npm run soak`. A case that is too slow for every change is `test.runIf(isSoak)`. */
export const isSoak: boolean = process.env['LOGBOOM_TEST_SOAK'] === '1';

/** A count, a size or a list of cases: `gate` on every change, `soak` in the soak. */
export function rounds<Amount>(gate: Amount, soak: Amount): Amount {
  return isSoak ? soak : gate;
}

/** The numbers from 0 to `count - 1`: all in the soak, and every `step`th otherwise. */
export function sampled(count: number, step: number): number[] {
  return Array.from({ length: count }, (_, index) => index).filter((index) => isSoak || index % step === 0);
}
