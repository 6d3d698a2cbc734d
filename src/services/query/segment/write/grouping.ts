/** Sorts the records of a segment by source, with similar sources adjacent, and splits them into blocks and groups. */
import { topicLabel, type Labels } from '../../common/records.js';
import { manyTopics, readLabels } from '../../records/fields.js';
import { groupRowsMax } from '../directory.js';
import { erasedSource, type SegmentRows } from '../rows.js';

/** A range of positions in the sort order. `to` is exclusive. */
export interface RowRange {
  readonly from: number;
  readonly to: number;
}

export interface RowLayout {
  /** The index of the record at each position. Records of one source keep their order, and erased records are omitted. */
  readonly order: Uint32Array;
  /** The blocks of each group. */
  readonly groups: readonly (readonly RowRange[])[];
}

/**
 * Beyond these limits, sources stay in arrival order: sorting their labels would take too much memory, and each has few
 * records.
 */
const sortedMax = { sources: 2 ** 14, labelBytes: 2 ** 22 };
/** A query for one source reads little else if blocks end between sources, which they do from this share of their size on. */
const endsBetweenSources = 1 / 4;
const groupBlocksMax = 16;

export function groupRows(rows: SegmentRows, blockBytes: number): RowLayout {
  const order = orderOf(rows, rankSources(rows));
  const groups: RowRange[][] = [];
  for (const block of cutBlocks(rows, order, blockBytes)) {
    const group = groups.at(-1) ?? [];
    const fits = group[0] !== undefined && group.length < groupBlocksMax && block.to - group[0].from <= groupRowsMax;
    if (fits) group.push(block);
    else groups.push([block]);
  }
  return { order, groups };
}

/** Sorts the sources. Labels with few values decide first, so a namespace comes together, and in it an application. */
function rankSources({ labelSets, hasManyTopics }: SegmentRows): number[] {
  const sources = Array.from({ length: labelSets.size }, (_, source) => source);
  if (sources.length > sortedMax.sources || labelSets.content.length > sortedMax.labelBytes) return sources;
  const { bytes } = labelSets.content;
  const all = sources.map((source) =>
    readLabels(hasManyTopics ? manyTopics : '', bytes, labelSets.start(source), labelSets.end(source)),
  );
  const ranks = rankNames(all);
  // A search of one topic should read few blocks.
  if (hasManyTopics) ranks.set(topicLabel, -1);
  const keys = all.map((labels) =>
    [...labels]
      .sort(([a], [b]) => (ranks.get(a) ?? 0) - (ranks.get(b) ?? 0))
      .map(([name, value]) => `${name}\0${value}`)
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

function orderOf({ count, sources }: SegmentRows, ranked: readonly number[]): Uint32Array {
  const places = new Uint32Array(ranked.length);
  for (let row = 0; row < count; row += 1)
    if (sources[row] !== erasedSource) (places[sources[row] as number] as number)++;
  let place = 0;
  for (const source of ranked) {
    const records = places[source] as number;
    places[source] = place;
    place += records;
  }
  const order = new Uint32Array(place);
  for (let row = 0; row < count; row += 1)
    if (sources[row] !== erasedSource) order[(places[sources[row] as number] as number)++] = row;
  return order;
}

function cutBlocks(rows: SegmentRows, order: Uint32Array, blockBytes: number): RowRange[] {
  const { sources, shapes, lengths, labelSets, shapeList } = rows;
  const blocks: RowRange[] = [];
  let [from, bytes, source] = [0, 0, -1];
  for (let place = 0; place < order.length; place += 1) {
    const row = order[place] as number;
    const isNewSource = sources[row] !== source;
    if (bytes >= (isNewSource ? endsBetweenSources : 1) * blockBytes || place - from === groupRowsMax) {
      blocks.push({ from, to: place });
      [from, bytes] = [place, 0];
    }
    source = sources[row] as number;
    if (isNewSource) bytes += labelSets.end(source) - labelSets.start(source);
    const shape = shapes[row] as number;
    bytes += (lengths[row] as number) + shapeList.end(shape) - shapeList.start(shape);
  }
  return order.length === 0 ? [] : [...blocks, { from, to: order.length }];
}
