/**
 * A disk's mark says how far its node has come. The node syncs each mark before it tells its peers, so a crash never
 * leaves a disk behind a mark that a peer has seen. Only a disk that went back in time is.
 */
import * as z from 'zod';

/** A peer that was away for more of this node's runs can no longer be a witness. */
const runsKept = 32;

/** A run begins when the node first votes or replicates after a start, or after it has lost a connection. */
const runSchema = z.object({
  number: z.int(),
  /** The random token tells apart two runs that began on copies of one disk. */
  token: z.int(),
  /** The count rises while the process goes on voting or storing entries. */
  count: z.int(),
});

export const markSchema = z.object({
  /** The node raises the epoch when it has dealt with a rollback, which makes all earlier marks void. */
  epoch: z.int(),
  runs: z.array(runSchema),
});

export type DiskMark = z.infer<typeof markSchema>;

export const emptyMark: DiskMark = { epoch: 0, runs: [] };

export function advanced({ epoch, runs }: DiskMark, token: number): DiskMark {
  const last = runs.at(-1);
  if (last?.token === token) return { epoch, runs: runs.with(-1, { ...last, count: last.count + 1 }) };
  return { epoch, runs: [...runs, { number: (last?.number ?? 0) + 1, token, count: 1 }].slice(-runsKept) };
}

/** Whether `seen` is `mark` or lies in its past. */
export function covers(mark: DiskMark, seen: DiskMark): boolean {
  if (mark.epoch !== seen.epoch) return mark.epoch > seen.epoch;
  const last = seen.runs.at(-1);
  if (last === undefined || last.number < (mark.runs[0]?.number ?? 0)) return true;
  return mark.runs.some(({ token, count }) => token === last.token && count >= last.count);
}

/** Whether a disk that does not cover `seen` has already had another run since it went back. */
export function hasForked(mark: DiskMark, seen: DiskMark): boolean {
  const last = mark.runs.at(-1);
  if (last === undefined || mark.epoch !== seen.epoch || last.number < (seen.runs[0]?.number ?? 0)) return false;
  return !seen.runs.some(({ token }) => token === last.token);
}
