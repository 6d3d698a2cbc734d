/** Two systems' figures side by side, with their ratios. */

/** What the ratio must reach, and what it should. A goal above the floor means that more is better. */
export type Bounds = readonly [floor: number, goal: number];

export interface Figure {
  readonly name: string;
  readonly value: number;
  readonly bounds?: Bounds | undefined;
}

export type Column = readonly [title: string, figures: readonly Figure[]];

const digits = (value: number | undefined): string =>
  value === undefined || !Number.isFinite(value) ? '-' : value >= 100 ? value.toFixed(0) : value.toPrecision(3);

export function verdictOf(ratio: number, bounds: Bounds | undefined): string {
  if (bounds === undefined || Number.isNaN(ratio)) return '';
  const [floor, goal] = bounds;
  const reaches = (bound: number): boolean => (goal > floor ? ratio >= bound : ratio <= bound);
  return reaches(goal) ? 'goal met' : reaches(floor) ? 'floor met' : 'MISSED';
}

export function printTable([ourTitle, ours]: Column, [theirTitle, theirs]: Column): void {
  const rows = [['', ourTitle, theirTitle, 'ratio', 'floor', 'goal', '']];
  for (const name of new Set([...ours, ...theirs].map((figure) => figure.name))) {
    const [own, peer] = [ours, theirs].map((figures) => figures.find((figure) => figure.name === name));
    const ratio = (own?.value ?? Number.NaN) / (peer?.value ?? Number.NaN);
    const bounds = own?.bounds?.map(digitsOfBound) ?? ['', ''];
    rows.push([name, digits(own?.value), digits(peer?.value), digits(ratio), ...bounds, verdictOf(ratio, own?.bounds)]);
  }
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  for (const row of rows)
    console.log(row.map((cell, at) => (at === 0 ? cell.padEnd(widthOf(0)) : cell.padStart(widthOf(at)))).join('  '));
}

const digitsOfBound = (bound: number): string => String(Number(bound.toPrecision(3)));
