/** Sorts the records of a segment by source, with similar sources adjacent, and splits them into blocks and groups. */
import { topicLabel, type Labels } from '../../common/records.js';
import { manyTopics, readLabels } from '../../records/fields.js';
import { groupRowsMax } from '../directory.js';
import { PartReader } from '../part.js';
import type { Kernels } from './kernels.js';

/** A range of positions in the sort order. `to` is exclusive. */
export interface RowRange {
  readonly from: number;
  readonly to: number;
}

export interface RowLayout {
  /** Erased records get no rows. */
  readonly rowCount: number;
  /** The blocks of each group. */
  readonly groups: readonly (readonly RowRange[])[];
}

/**
 * Beyond these limits, sources stay in arrival order: sorting their labels would take too much memory, and each has few
 * records.
 */
const sortedMax = { sources: 2 ** 14, labelBytes: 2 ** 22 };
const groupBlocksMax = 16;

export function groupRows(kernels: Kernels, topic: string, blockBytes: number): RowLayout {
  const { call } = kernels;
  const rowCount = call.sortRows(...kernels.pass(new Uint8Array(Int32Array.from(rankSources(kernels, topic)).buffer)));
  const groups: RowRange[][] = [];
  for (let from = 0; from < rowCount;) {
    const block = { from, to: call.endOfBlock(from, Math.min(rowCount, from + groupRowsMax), blockBytes) };
    from = block.to;
    const group = groups.at(-1) ?? [];
    const fits = group[0] !== undefined && group.length < groupBlocksMax && block.to - group[0].from <= groupRowsMax;
    if (fits) group.push(block);
    else groups.push([block]);
  }
  return { rowCount, groups };
}

/** Sorts the sources. Labels with few values decide first, so a namespace comes together, and in it an application. */
function rankSources(kernels: Kernels, topic: string): number[] {
  const sources = Array.from({ length: kernels.call.sourceCount() }, (_, source) => source);
  const labelSets = sources.length > sortedMax.sources ? 0 : kernels.call.writeSources(sortedMax.labelBytes);
  if (labelSets === 0) return sources;
  // The reader of labels keeps its last input, and a view would keep all of the kernels' memory alive.
  const input = new PartReader(Buffer.from(kernels.bytes(labelSets)));
  const hasManyTopics = topic === manyTopics;
  const all = sources.map(() =>
    readLabels(hasManyTopics ? topic : '', input.bytes, input.skip(input.number()), input.position),
  );
  const ranks = rankNames(all);
  // A search of one topic should read few blocks.
  if (hasManyTopics) ranks.set(topicLabel, -1);
  const byRank = (a: string, b: string): number => (ranks.get(a) ?? 0) - (ranks.get(b) ?? 0);
  const keys = all.map((labels) =>
    [...labels.keys()]
      .sort(byRank)
      .map((name) => `${name}\0${labels.get(name) as string}`)
      .join('\0'),
  );
  return sources.sort((a, b) => compare(keys[a] as string, keys[b] as string) || a - b);
}

function rankNames(all: readonly Labels[]): Map<string, number> {
  const valuesOf = new Map<string, Set<string>>();
  for (const labels of all)
    for (const [name, value] of labels) valuesOf.set(name, (valuesOf.get(name) ?? new Set<string>()).add(value));
  const sorted = [...valuesOf].sort(([a, ofA], [b, ofB]) => ofA.size - ofB.size || compare(a, b));
  return new Map(sorted.map(([name], rank) => [name, rank]));
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
