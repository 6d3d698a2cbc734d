/** The text of a tool's result. An assistant pays for every character, and must learn of whatever is left out. */
import type { Gap, Hit, Staleness } from '../../client/index.js';
import { gapText } from '../../lib/base/shards.js';
import { withoutColorCodes } from '../../lib/parsers/common/colors.js';
import { escapeControls, formatTime } from '../common/format.js';
import { isLeaderless, StalenessReport, stalenessText } from '../common/stale.js';
import { fieldText } from '../output/record-output.js';
import { timeMsOf } from '../search/hit-output.js';

export const answerCharactersMax = 24_000;
const noteCharactersMax = 2000;
const fieldCharactersMax = 500;
const gapsMax = 5;

export const staleOffer = 'With stale=true, one node answers from its own replicas, which may lack the newest records.';

/** Line breaks are escaped, so that a record cannot pass for another row or for a note. */
export function clipped(text: string, max: number): string {
  const whole = escapeControls(text);
  if (whole.length <= max) return whole;
  const start = whole.slice(0, max).replace(/\p{Surrogate}$/u, '');
  return `${start}[cut: ${whole.length - start.length} more characters]`;
}

export const pairsText = (pairs: readonly (readonly [string, string])[]): string =>
  clipped(pairs.map(([name, value]) => fieldText(name, value)).join(' '), fieldCharactersMax);

export class Answer {
  readonly #rows: string[] = [];
  readonly #notes: string[] = [];
  readonly #gaps = new Set<string>();
  /** The short name of each label set that has been written. */
  readonly #sources = new Map<string, string>();
  #characters = 0;
  #isFull = false;
  #lacksLeader = false;
  readonly #staleness = new StalenessReport((staleness) => {
    for (const line of stalenessText(staleness).trimEnd().split('\n')) this.note(line);
  });

  readonly onGap = (gap: Gap): void => {
    this.#gaps.add(gapText(gap));
    this.#lacksLeader ||= isLeaderless(gap.reason);
  };

  readonly onStaleness = (staleness: Staleness): void => this.#staleness.add(staleness);

  /** Returns false if the row does not fit. No later row is taken then. */
  add(row: string): boolean {
    this.#characters += row.length + 1;
    this.#isFull = this.#characters > answerCharactersMax;
    if (!this.#isFull) this.#rows.push(row);
    return !this.#isFull;
  }

  addHit(hit: Hit, lineMax: number, mark = ''): boolean {
    const labels = pairsText(Object.entries(hit.labels).filter(([name]) => name !== 'topic'));
    const known = this.#sources.get(labels);
    const source = known ?? `s${this.#sources.size + 1}`;
    this.#sources.set(labels, source);
    const { detected_level: level = '', ...others } = hit.attributes;
    const attributes = pairsText(Object.entries(others).filter(([name, value]) => name !== 'level' || value !== level));
    const cells = [
      `${mark}${hit.topic}#${hit.shard}:${hit.seq}`,
      formatTime(timeMsOf(hit)),
      level === 'unknown' ? '' : clipped(level, 20),
      labels && (known ?? `${source}{${labels}}`),
      attributes && `{${attributes}}`,
      clipped(withoutColorCodes(hit.text), lineMax),
    ];
    return this.add(cells.filter((cell) => cell !== '').join(' '));
  }

  note(text: string): void {
    this.#notes.push(text);
  }

  text(): string {
    const gaps = [...this.#gaps];
    const notes = [
      ...(this.#isFull ? [`Cut after ${this.#rows.length} rows, at the size limit of a result.`] : []),
      ...this.#notes,
      ...gaps.slice(0, gapsMax).map((gap) => `Incomplete: ${gap}`),
      ...(gaps.length > gapsMax ? [`Incomplete in ${gaps.length - gapsMax} more places.`] : []),
      ...(this.#lacksLeader ? [staleOffer] : []),
    ];
    return [...this.#rows, ...notes.map((note) => `# ${clipped(note, noteCharactersMax)}`)].join('\n');
  }
}
