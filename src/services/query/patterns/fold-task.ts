/** Runs in the query pool, and turns the hits that were read into the response messages of FindPatterns. */
import { ProtobufWriter } from '../../../lib/base/protobuf.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import {
  Pattern,
  PatternRecord,
  type LabelShare,
  type PatternSummary,
} from '../../../lib/proto/generated/logboom/v1/query.js';
import type { LabelSet } from '../common/masked-pages.js';
import { inMessages } from '../common/messages.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import { changesOf } from './changes.js';
import { overlapsOf } from './overlaps.js';
import type { ReadCell } from './reading.js';
import {
  exampleOf,
  levelOf,
  patternRowsOf,
  shownLines,
  totalWeightOf,
  trendOf,
  type PatternRow,
  type RowOptions,
  type SampledLine,
} from './rows.js';
import { widened } from './steps.js';

export interface PatternPeriod {
  readonly cells: readonly ReadCell[];
  readonly lengthMs: number;
  readonly stepMs: number;
  readonly isSampled: boolean;
}

export interface PatternPeriods {
  readonly now: PatternPeriod;
  /** The earlier period, if the request is a comparison. */
  readonly before: PatternPeriod | undefined;
  readonly startUnixMs: number;
}

export interface Folded {
  /** Encoded FindPatternsResponses that have only patterns or records. */
  readonly messages: Uint8Array[];
  readonly summary: PatternSummary;
}

/** The limit on the number of values in all trends together. */
const trendValuesMax = 2_000_000;
const field = { patterns: 2, records: 3 };

export const foldTask: Task<PatternPeriods & RowOptions & { readonly each: boolean }, Folded> = {
  name: 'fold-patterns',
  run({ now, before, startUnixMs, each, byLevel, needsByte }) {
    const isByLevel = byLevel || before !== undefined;
    const rows = patternRowsOf(now.cells, before?.cells ?? [], { byLevel: isByLevel, needsByte });
    const stepMs = widened(
      now.stepMs,
      now.lengthMs,
      Math.max(1, Math.floor(trendValuesMax / Math.max(1, rows.length))),
    );
    const summary = {
      records: recordsOf(now),
      recordsRead: [...now.cells, ...(before?.cells ?? [])].reduce((sum, { records }) => sum + records, 0),
      sampled: now.isSampled || before?.isSampled === true,
      startUnixMs,
      stepMs,
      recordsBefore: before === undefined ? 0 : recordsOf(before),
      comparedMs: before?.lengthMs ?? 0,
    };
    if (each) return { messages: messagesOf(field.records, encodedRecords(rows)), summary };
    const describe = describing(rows, stepMs, Math.ceil(now.lengthMs / stepMs), needsByte);
    const patterns =
      before === undefined
        ? rows.map(describe).sort((a, b) => b.count - a.count || (a.filter < b.filter ? -1 : 1))
        : changedPatterns(rows, describe, now, before);
    const encoded = patterns.map((pattern) => Pattern.encode(pattern).finish());
    return { messages: messagesOf(field.patterns, encoded), summary };
  },
};

const recordsOf = ({ cells }: PatternPeriod): number =>
  Math.round(cells.reduce((sum, { records, weight }) => sum + records * weight, 0));

function describing(
  rows: readonly PatternRow[],
  stepMs: number,
  steps: number,
  needsByte: boolean,
): (row: PatternRow) => Pattern {
  const overlaps = overlapsOf(rows, needsByte);
  const rowsOfPattern = new Map<string, number>();
  for (const { pattern } of rows) rowsOfPattern.set(pattern, (rowsOfPattern.get(pattern) ?? 0) + 1);
  return (row) => {
    const { pattern, lines } = row;
    const level = levelOf(shownLines(row));
    const ofLevel = rowsOfPattern.get(pattern) === 1 ? '' : ` | ${detectedLevelLabel}=${quoted(level)}`;
    const withoutOthers = (overlaps.get(pattern) ?? []).map((other) => ` !> ${quoted(other)}`).join('');
    return Pattern.create({
      pattern,
      filter: `|> ${quoted(pattern)}${withoutOthers}${ofLevel}`,
      count: Math.round(totalWeightOf(lines)),
      level,
      trend: trendOf(lines, 0, stepMs, steps).map(Math.round),
      example: exampleOf(shownLines(row), level),
    });
  };
}

const quoted = (text: string): string =>
  /["\\]/.test(text) && !/[`\r]/.test(text) ? `\`${text}\`` : JSON.stringify(text);

function changedPatterns(
  rows: readonly PatternRow[],
  describe: (row: PatternRow) => Pattern,
  now: PatternPeriod,
  before: PatternPeriod,
): Pattern[] {
  const sharesOf = labelShares(rows.flatMap(({ lines, linesBefore }) => [...lines, ...linesBefore]));
  const lengths = { nowMs: now.lengthMs, beforeMs: before.lengthMs, isBeforeSampled: before.isSampled };
  return changesOf(rows, lengths).map(({ row, change, expected }) => ({
    ...describe(row),
    change,
    countBefore: Math.round(totalWeightOf(row.linesBefore)),
    expected,
    labels: sharesOf(shownLines(row)),
  }));
}

/** Returns the records sorted by topic, shard and seq. */
function encodedRecords(rows: readonly PatternRow[]): Uint8Array[] {
  return rows
    .flatMap(({ pattern, lines }) => lines.map(({ cell: { topic, shard }, seq }) => ({ topic, shard, seq, pattern })))
    .sort((a, b) => (a.topic === b.topic ? a.shard - b.shard || a.seq - b.seq : a.topic < b.topic ? -1 : 1))
    .map((record) => PatternRecord.encode(record).finish());
}

function messagesOf(number: number, items: readonly Uint8Array[]): Uint8Array[] {
  return [...inMessages(items.map((bytes) => ({ bytes })))].map((run) => {
    const writer = new ProtobufWriter();
    for (const { bytes } of run) writer.bytes(number, bytes);
    return writer.finish();
  });
}

const shareMin = 0.75;
/** A label is reported only if its share among the other lines is smaller by at least this factor. */
const contrast = 1.5;
const labelsMax = 3;

/** Returns a function that finds the label values in which the lines of one row's pattern are concentrated. */
function labelShares(all: readonly SampledLine[]): (lines: readonly SampledLine[]) => LabelShare[] {
  const totals = weightsByLabel(all);
  const total = totalWeightOf(all);
  return (lines) => {
    const weight = totalWeightOf(lines);
    const found = [...weightsByLabel(lines)].flatMap(([label, own]) => {
      const share = Math.min(1, own / weight);
      const elsewhere = ((totals.get(label) ?? 0) - own) / Math.max(1, total - weight);
      const isTelling = share >= shareMin && share >= contrast * elsewhere && lines.length < all.length;
      return isTelling ? [{ label, share, excess: share - elsewhere }] : [];
    });
    return found
      .sort((a, b) => b.excess - a.excess || (a.label < b.label ? -1 : 1))
      .slice(0, labelsMax)
      .map(({ label, share }) => {
        const at = label.indexOf('=');
        return { name: label.slice(0, at), value: label.slice(at + 1), share: Math.round(share * 1000) / 1000 };
      });
  };
}

/** The keys are `name=value`, which is unambiguous because a name has no `=`. */
function weightsByLabel(lines: readonly SampledLine[]): Map<string, number> {
  const bySet = new Map<LabelSet, number>();
  for (const { labels, cell } of lines) bySet.set(labels, (bySet.get(labels) ?? 0) + cell.weight);
  const weights = new Map<string, number>();
  for (const [labels, weight] of bySet) {
    for (const [name, value] of labels)
      weights.set(`${name}=${value}`, (weights.get(`${name}=${value}`) ?? 0) + weight);
  }
  return weights;
}
