/** The part of a segment file that lists the sources and the attributes' names of its blocks. */
import { Packr } from 'msgpackr';
import { compressZstd, decompressZstd } from '../../../lib/zstd/sync.js';
import type { Labels } from '../common/records.js';
import { keyOfLabels, type Summary } from './block-content.js';

/** Plain MessagePack, with the library's extension for an append time that 64 bits of nanoseconds do not hold. */
export const msgpack = new Packr({ useRecords: false, useBigIntExtension: true });

/** Bounds the time and the memory that a search spends on one segment. */
const uncompressedBytesMax = 4 * 2 ** 20;

type StoredSource = [labelSet: number, records: number, bytes: number, minNanos: bigint, maxNanos: bigint];
type Stored = [
  labelSets: [string, string][][],
  blocks: [sources: StoredSource[] | null, attributeNames: readonly string[] | null][],
];

/** The largest lists are left out until the rest fits into `bytesMax`. */
export function encodeSummaries(summaries: readonly Summary[], bytesMax: number): Uint8Array {
  for (let kept = summaries, listMax = Math.max(...summaries.map(lengthOfLongest)); ;) {
    const packed = msgpack.pack(storedOf(kept));
    const bytes = packed.length > uncompressedBytesMax ? undefined : compressZstd(packed);
    if (bytes !== undefined && (bytes.length <= bytesMax || listMax === 0)) return bytes;
    listMax = Math.floor(listMax / 4);
    kept = kept.map(({ sources, attributeNames }) => ({
      sources: lengthOfSources(sources) > listMax ? undefined : sources,
      attributeNames: lengthOfNames(attributeNames) > listMax ? undefined : attributeNames,
    }));
  }
}

/** @param bytes checked against their checksum */
export function decodeSummaries(bytes: Uint8Array): { summaries: Summary[]; uncompressedBytes: number } {
  const packed = decompressZstd(bytes, uncompressedBytesMax) as Uint8Array;
  const [sets, blocks] = msgpack.unpack(packed) as Stored;
  const labelSets = sets.map((pairs): Labels => new Map(pairs));
  const summaries = blocks.map(([sources, attributeNames]) => ({
    sources: sources?.map(([set, records, valueBytes, minNanos, maxNanos]) => ({
      labels: labelSets[set] as Labels,
      records,
      bytes: valueBytes,
      minNanos,
      maxNanos,
    })),
    attributeNames: attributeNames ?? undefined,
  }));
  return { summaries, uncompressedBytes: packed.length };
}

function storedOf(summaries: readonly Summary[]): Stored {
  const sets: Stored[0] = [];
  const numbers = new Map<Labels | string, number>();
  const numberOf = (labels: Labels): number => {
    let number = numbers.get(labels);
    if (number !== undefined) return number;
    const key = keyOfLabels(labels);
    number = numbers.get(key) ?? sets.push([...labels]) - 1;
    numbers.set(key, number).set(labels, number);
    return number;
  };
  const blocks: Stored[1] = summaries.map(({ sources, attributeNames }) => [
    sources?.map((each) => [numberOf(each.labels), each.records, each.bytes, each.minNanos, each.maxNanos]) ?? null,
    attributeNames ?? null,
  ]);
  return [sets, blocks];
}

function lengthOfLongest({ sources, attributeNames }: Summary): number {
  return Math.max(lengthOfSources(sources), lengthOfNames(attributeNames));
}

function lengthOfSources(sources: Summary['sources']): number {
  let length = 0;
  for (const { labels } of sources ?? []) for (const [name, value] of labels) length += name.length + value.length;
  return length;
}

function lengthOfNames(names: Summary['attributeNames']): number {
  return names?.reduce((length, name) => length + name.length, 0) ?? 0;
}
