/** The second run of the files that `againSealed` in test/suites.ts lists. seal-before-reads.ts is its setup. */

export const isSealedRun: boolean = process.env['LOGBOOM_TEST_SEALED'] === '1';

/** In that run, the files also leave the disks before they are read. */
export const isTieredRun: boolean = isSealedRun && process.env['LOGBOOM_TEST_TIERED'] === '1';

/** Every batch is due, and a segment has a few at most. */
export const tinySegmentFlags = ['--sealing-tail-batches=0', '--sealing-segment-batches=7', '--sealing-interval-ms=10'];

/** Only that run merges segments. In the others, their number must not depend on how long a test takes. */
export const sealedRunFlags: readonly string[] = isSealedRun
  ? [...tinySegmentFlags.with(1, '--sealing-segment-batches=2'), '--sealing-merge-interval-ms=10']
  : ['--sealing-merge-interval-ms=24h'];

/** The repository is beside the data directory so that a restarted node finds it again. */
export const tieredRunFlags = (dataDirectory: string): string[] =>
  isTieredRun ? [`--snapshots-repository=${dataDirectory}-repository`] : [];
