// Makes the README's table of speed, and its picture, from the tables of docs/overview/benchmarks.md.
import { table } from '../bench/peers/report/markdown.js';

interface Source {
  readonly heading: string;
  /** These two name columns of the section's table. */
  readonly own: string;
  readonly peer: string;
}

const month: Source = { heading: 'A month', own: 'Logboom', peer: 'VictoriaLogs' };
const day: Source = { heading: 'An ordinary day', own: 'one topic', peer: 'VictoriaLogs' };
const cluster: Source = { heading: 'Three nodes beside Kafka and JetStream', own: 'Logboom', peer: 'Kafka with sync' };
/** Kafka builds no search index. */
const unindexed: Source = { ...cluster, own: 'Logboom, index off' };

const chosen: readonly (readonly [title: string, source: Source, rowStart: string, unit: string])[] = [
  ['CPU to store a month of logs, 10 GB', month, 'ingest', 's'],
  ['disk for them, without the write-ahead log', month, 'disk', 'MB'],
  ['look something up in that month', month, '13 look-ups', 'ms'],
  ['count over that month', month, '10 counts', 'ms'],
  ['analyse that month in SQL', month, '9 SQL', 'ms'],
  ['memory at 1,000 lines a second', day, 'memory', 'MB'],
  ['refresh a dashboard at that load', day, 'refresh', 'ms'],
  ['append records of 100 B', cluster, 'append 100 B, 512', 'records/s'],
  ['append records of 4 KiB', cluster, 'append 4 KiB', 'MB/s'],
  ['the same with the search index off', unindexed, 'append 4 KiB', 'MB/s'],
  // Kafka's pause is 10 or 20 s by chance, with or without sync, so this names the column that has the shorter one.
  ['pause when the leader is killed', cluster, 'kill -9 of the leader', 'ms'],
];

export interface Comparison {
  readonly title: string;
  readonly peer: string;
  readonly ownText: string;
  readonly peerText: string;
  /** Above 1, Logboom is worse, for rates as for costs. */
  readonly ratio: number;
}

function cellOf(page: string, heading: string, rowStart: string, column: string): string {
  const section = page.split(/^#+ /m).find((each) => each.startsWith(`${heading}\n`));
  const [head = [], ...rows] = (section?.match(/^\|.*/gm) ?? []).map((line) => line.split(/ *\| */).slice(1));
  const cell = rows.find(([name]) => name?.startsWith(rowStart))?.[head.indexOf(column)];
  // A median of several rounds is followed by its range.
  const figure = cell?.match(/^[\d,.]+(?=$| \()/)?.[0];
  if (figure === undefined)
    throw new Error(`benchmarks.md needs a plain number under "${heading}", in row "${rowStart}", column "${column}"`);
  return figure;
}

export function comparisonsIn(page: string): Comparison[] {
  const numberOf = (text: string): number => Number(text.replaceAll(',', ''));
  return chosen.map(([title, { heading, own, peer }, rowStart, unit]) => {
    const [ours, theirs] = [cellOf(page, heading, rowStart, own), cellOf(page, heading, rowStart, peer)];
    const quotient = numberOf(ours) / numberOf(theirs);
    const ratio = unit.endsWith('/s') ? 1 / quotient : quotient;
    return { title, peer, ownText: `${ours} ${unit}`, peerText: `${theirs} ${unit}`, ratio };
  });
}

/** Runs differ too much to name a winner by less than a fifth. */
function verdictOf(ratio: number): string {
  const factor = Math.max(ratio, 1 / ratio);
  return factor < 1.2 ? 'about equal' : `${factor.toFixed(factor < 10 ? 1 : 0)}× ${ratio > 1 ? 'worse' : 'better'}`;
}

export function withSpeedTable(readme: string, comparisons: readonly Comparison[]): string {
  const marked = /(?<=<!-- speed -->).*(?=<!-- \/speed -->)/s;
  if (!marked.test(readme)) throw new Error('the README needs <!-- speed --> and <!-- /speed --> around its table');
  const rows = comparisons.map((each) => [each.title, each.peer, each.ownText, each.peerText, verdictOf(each.ratio)]);
  return readme.replace(marked, `\n\n${table(['what', 'compared with', 'ours', 'theirs', 'Logboom is'], rows)}\n\n`);
}

const [width, axisX, barLengthMax, rowHeight] = [800, 555, 145, 26];

const text = (x: number, y: number, content: string, attributes = ''): string =>
  `<text x="${x}" y="${y}"${attributes}>${content}</text>`;

/** The picture has its own background, because an image cannot know the theme of the page around it. */
export function speedPicture(comparisons: readonly Comparison[]): string {
  const logMax = Math.max(1, ...comparisons.map(({ ratio }) => Math.abs(Math.log(ratio))));
  const parts: string[] = [];
  let y = -4;
  for (const [at, { title, peer, ratio }] of comparisons.entries()) {
    if (peer !== comparisons[at - 1]?.peer) {
      y += rowHeight + 10;
      parts.push(text(20, y, `Logboom beside ${peer}`, ' font-weight="bold"'));
    }
    y += rowHeight;
    const length = Math.round((barLengthMax * Math.abs(Math.log(ratio))) / logMax);
    const [barX, colour, labelX, anchor] =
      ratio > 1
        ? [axisX - length, '#d9730d', axisX - length - 8, 'end']
        : [axisX, '#2b7bd6', axisX + length + 8, 'start'];
    parts.push(
      text(20, y, title),
      `<rect x="${barX}" y="${y - 13}" width="${length}" height="16" fill="${colour}"/>`,
      `<path d="M${axisX} ${y - 18}v${rowHeight}" stroke="#8b949e"/>`,
      text(labelX, y, verdictOf(ratio), ` text-anchor="${anchor}"`),
    );
  }
  const height = y + 44;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="14" fill="#1f2328">`,
    '<style>@media (prefers-color-scheme: dark) { #card { fill: #151b23 } text { fill: #e6edf3 } }</style>',
    `<rect id="card" width="${width}" height="${height}" rx="8" fill="#f6f8fa"/>`,
    ...parts,
    text(axisX, y + 28, 'logarithmic scale', ' text-anchor="middle" font-size="12"'),
    '</svg>\n',
  ].join('\n');
}
