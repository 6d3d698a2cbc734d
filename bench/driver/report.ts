/** A table of figures with a column for each system, and their ratios to VictoriaLogs. */
import { writeFileSync } from 'node:fs';
import type { Figures } from '../support/statistics.js';

export const peerTitle = 'VictoriaLogs';

function digits(value: number = Number.NaN): string {
  if (!Number.isFinite(value)) return '-';
  return value >= 100 || Number.isInteger(value) ? value.toFixed(0) : value.toPrecision(3);
}

export class Report {
  readonly #columns: Record<string, Figures> = {};

  /** Adds figures to the column of that title. The prefix goes before each of their names. */
  add(title: string, figures: Figures, prefix = ''): void {
    const named = Object.entries(figures).map(([name, value]) => [prefix + name, value] as const);
    this.#columns[title] = { ...this.#columns[title], ...Object.fromEntries(named) };
  }

  toString(): string {
    const { [peerTitle]: peer, ...own } = this.#columns;
    const names = [...new Set(Object.values(this.#columns).flatMap((figures) => Object.keys(figures)))];
    const columns = [['', ...names]];
    for (const [title, figures] of Object.entries(own)) {
      columns.push([title, ...names.map((name) => digits(figures[name]))]);
      if (peer) columns.push(['ratio', ...names.map((name) => digits(Number(figures[name]) / Number(peer[name])))]);
    }
    if (peer) columns.push([peerTitle, ...names.map((name) => digits(peer[name]))]);
    const padded = columns.map((cells, index) => {
      const width = Math.max(...cells.map(({ length }) => length));
      return cells.map((cell) => (index === 0 ? cell.padEnd(width) : cell.padStart(width)));
    });
    return ['', ...names].map((_, row) => padded.map((cells) => cells[row]).join('  ')).join('\n');
  }

  print(jsonFile: string | undefined): void {
    console.log(this.toString());
    if (jsonFile !== undefined) writeFileSync(jsonFile, JSON.stringify(this.#columns, undefined, 2));
  }
}
