/**
 * Where each LSN goes in a picture, from 0 to 1. The distance between neighbours grows with the logarithm of their difference:
 * on a linear scale, a replica that lacks a thousand of a billion entries would look level with its leader.
 */
export function lsnScale(lsns: readonly number[]): (lsn: number) => number {
  const places = new Map<number, number>();
  let [last, place] = [0, 0];
  for (const lsn of lsns.toSorted((one, other) => one - other)) {
    place += Math.log2(1 + lsn - last);
    places.set(lsn, place);
    last = lsn;
  }
  return (lsn) => (places.get(lsn) ?? 0) / (place || 1);
}
