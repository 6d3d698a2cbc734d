/** LSNs from `from` to `to`, `count` of which are deleted. */
export interface DeletedRun {
  readonly from: number;
  readonly to: number;
  readonly count: number;
}

/** Groups LSNs into runs of consecutive ones. The LSNs may be in any order, but must be distinct. */
export function runsOf(lsns: readonly number[]): DeletedRun[] {
  return joinRuns(
    lsns.map((lsn) => ({ from: lsn, to: lsn, count: 1 })),
    lsns.length,
  );
}

/**
 * Sorts the runs and merges those that touch or overlap. Then merges those with the smallest gaps, until at most `max`
 * remain.
 */
export function joinRuns(runs: readonly DeletedRun[], max: number): DeletedRun[] {
  const ascending = runs.toSorted((a, b) => a.from - b.from);
  const apart = joinWhere(ascending, (gap) => gap <= 0);
  const tooMany = apart.length - max;
  if (tooMany <= 0) return apart;
  const gaps = apart.slice(1).map((run, index) => run.from - (apart[index]?.to ?? 0) - 1);
  const widest = gaps.toSorted((a, b) => a - b)[tooMany - 1] ?? 0;
  return joinWhere(apart, (gap) => gap <= widest);
}

function joinWhere(ascending: readonly DeletedRun[], isNear: (gap: number) => boolean): DeletedRun[] {
  const joined: DeletedRun[] = [];
  for (const run of ascending) {
    const last = joined.at(-1);
    if (last === undefined || !isNear(run.from - last.to - 1)) joined.push(run);
    else {
      joined[joined.length - 1] = {
        from: last.from,
        to: Math.max(last.to, run.to),
        count: last.count + run.count,
      };
    }
  }
  return joined;
}
