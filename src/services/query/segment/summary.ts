/** The part of a segment file that counts the records of each source, so that a count over a long time reads no group. */
import { readAttributes } from '../../../lib/records/reader.js';
import { labelName } from '../common/records.js';
import { afterTopic, manyTopics } from '../records/fields.js';
import { nanosPerMs } from './directory.js';
import { otherFields } from './field-list.js';
import { labelSetsOf } from './label-sets.js';
import { PartReader } from './part.js';
import type { SegmentFile } from './segment-file.js';
import { noTotals, type IndexedSources } from './source-totals.js';

export interface Summary extends IndexedSources {
  /** Returns false only if no line has a field with this name, which is that of a label or of its parent. */
  readonly mayHaveInLine: (name: string) => boolean;
  /** Summaries with the same key have the same names of attributes and of fields in lines. */
  readonly attributesKey: string;
  /** The nanoseconds after each of the totals' `minMs` and `maxMs`. */
  readonly minNanos: readonly number[];
  readonly maxNanos: readonly number[];
}

/** Returns undefined if the summary is empty. @throws SegmentUnreadable */
export const summaryOf = (file: SegmentFile, topic: string): Summary | undefined =>
  file.directory.summary.size === 0
    ? undefined
    : file.decoded(file.directory.summary, 1, (input) =>
        summaryFrom(readSummary(input, topic), file.directory.derivedVersion),
      );

/** From derived version 3 on, a name with this prefix is that of a field in a line. The prefix alone stands for any name. */
const linePrefix = '#';

/**
 * Returns the summary's names for the fields of lines that have the name of a label, or of a label's parent. Without such
 * a field, the label alone decides a search for its name.
 *
 * @param totals the summary after its names
 */
export function namesOfLines(totals: Buffer, topic: string, inLines: ReadonlySet<string>): string[] {
  if (inLines.has(otherFields)) return [linePrefix];
  const keys = new Set<string>();
  for (const input = new PartReader(totals); inLines.size > 0 && input.left > 0;) {
    const start = input.skip(input.number());
    const from = topic === manyTopics ? afterTopic(totals, start) : start;
    for (const { key } of readAttributes(totals, from, input.position)) keys.add(key);
    // The labels are followed by the records, the bytes and two times, each of two numbers.
    input.number();
    input.number();
    for (let times = 0; times < 2; times += 1) {
      input.signed();
      input.number();
    }
  }
  const names = [...keys].map(labelName).flatMap((name) => [name, ...parentsOf(name)]);
  return [...new Set(names)].filter((name) => inLines.has(name)).map((name) => linePrefix + name);
}

/** A search may spell any `_` of a name as a dot. */
const parentsOf = (name: string): string[] =>
  Array.from(name.matchAll(/_/g), ({ index }) => labelName(name.slice(0, index)));

interface StoredSummary extends Pick<Summary, 'totals' | 'minNanos' | 'maxNanos'> {
  readonly attributeNames: ReadonlySet<string>;
}

function readSummary(input: PartReader, topic: string): StoredSummary {
  const attributeNames = new Set(Array.from({ length: input.count() }, () => input.text()));
  const totals = noTotals(labelSetsOf(topic));
  const minNanos: number[] = [];
  const maxNanos: number[] = [];
  while (input.left > 0) {
    totals.sources.push(totals.labelSets.read(input));
    totals.records.push(input.number());
    totals.bytes.push(input.number());
    totals.minMs.push(input.signed());
    minNanos.push(input.atMost(nanosPerMs - 1));
    totals.maxMs.push(input.signed());
    maxNanos.push(input.atMost(nanosPerMs - 1));
  }
  return { attributeNames, totals, minNanos, maxNanos };
}

/** The closure is made here, where it cannot keep the part's bytes in memory. */
const summaryFrom = (
  { attributeNames, totals, minNanos, maxNanos }: StoredSummary,
  derivedVersion: number,
): Summary => ({
  totals,
  mayHaveAttribute: (name) => attributeNames.has(name),
  mayHaveInLine: (name) =>
    derivedVersion < 3 || attributeNames.has(linePrefix) || attributeNames.has(linePrefix + name),
  attributesKey: JSON.stringify([derivedVersion, ...[...attributeNames].sort()]),
  minNanos,
  maxNanos,
});
