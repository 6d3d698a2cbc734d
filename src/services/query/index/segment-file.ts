/** Segment files, in worker threads. docs/formats/search-index.md has the layout. Each part is read and checked when it is needed. */
import { closeSync, openSync, readSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import { crc32 } from '@node-rs/crc32';
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Block, Segment } from '../common/blocks.js';
import type { Requirements, SourceCount } from '../common/records.js';
import { noSummary, type BlockContent, type BlockFacts, type Summary } from './block-content.js';
import { mayHold, stripeCount, stripeOf, type FilterShape } from './filter.js';
import { needlesOf, needsWideKeys } from './needles.js';
import { formatVersion } from './segment-name.js';
import { decodeSummaries, encodeSummaries, msgpack } from './summaries.js';

const magic = 0x4c425349;
const headBytes = 16;
/** Most directories come with the first read. */
const firstReadBytes = 8192;
const directoryBytesMax = 2 ** 20;
/** Summaries may take this share of the stored bytes, and so many bytes more for each block and for the file. */
const summaryRoom = { share: 0.14, blockBytes: 128, fileBytes: 1024 };

type StoredBlock = [
  fromSeq: number,
  toSeq: number,
  minNanos: bigint,
  maxNanos: bigint,
  storedBytes: number,
  contentBytes: number,
  hasFoldingLetters: boolean,
  stripeBytes: number,
  probes: number,
  hasWideKeys?: boolean,
];
type Directory = [name: string, blocks: StoredBlock[], summariesBytes: number, checksums: number[]];

export function encodeSegment(name: string, blocks: readonly BlockContent[]): Buffer {
  const storedBytes = blocks.reduce((total, block) => total + block.storedBytes, 0);
  const summaries = encodeSummaries(
    blocks.map((block) => block.summary),
    summaryRoom.share * storedBytes + summaryRoom.blockBytes * blocks.length + summaryRoom.fileBytes,
  );
  const stripes = Array.from({ length: stripeCount }, (_, stripe) =>
    Buffer.concat(
      blocks.map(({ filter: { bits, stripeBytes } }) =>
        bits.subarray(stripe * stripeBytes, (stripe + 1) * stripeBytes),
      ),
    ),
  );
  const parts = [...stripes, summaries];
  const directory = msgpack.pack([
    name,
    blocks.map(storedBlockOf),
    summaries.length,
    parts.map((part) => crc32(part)),
  ] satisfies Directory);
  const head = Buffer.alloc(headBytes);
  head.writeUInt32BE(magic, 0);
  head.writeUInt32BE(formatVersion, 4);
  head.writeUInt32BE(directory.length, 8);
  head.writeUInt32BE(crc32(directory), 12);
  return Buffer.concat([head, directory, ...parts]);
}

function storedBlockOf(block: BlockContent): StoredBlock {
  const { fromSeq, toSeq, minNanos, maxNanos, storedBytes, contentBytes, hasFoldingLetters } = block;
  const { stripeBytes, probes } = block.filter;
  return [
    fromSeq,
    toSeq,
    minNanos,
    maxNanos,
    storedBytes,
    contentBytes,
    hasFoldingLetters,
    stripeBytes,
    probes,
    block.hasWideKeys,
  ];
}

/** All of the file, to be written anew with more blocks; undefined when it is gone or damaged. */
export function readContents(segment: Segment): BlockContent[] | undefined {
  const file = SegmentFile.open(segment.path);
  const summaries = file?.summaries();
  if (file === undefined || summaries === undefined) return undefined;
  const stripes = Array.from({ length: stripeCount }, (_, stripe) => file.stripe(stripe));
  if (!stripes.every((stripe) => stripe !== undefined)) return undefined;
  return file.blocks.map(({ facts, shape, stripeStart }, index) => {
    const bits = Buffer.concat(stripes.map((stripe) => stripe.subarray(stripeStart, stripeStart + shape.stripeBytes)));
    return { ...facts, summary: summaries[index] ?? noSummary, filter: { ...shape, bits } };
  });
}

/** Holds no descriptor, so that nobody has to close it. */
export class SegmentFile {
  readonly blocks: FiledBlock[] = [];
  /** Of what is held decoded, apart from stripes. */
  encodedBytes: number;
  readonly #path: string;
  readonly #partsStart: number;
  readonly #stripeBytes: number = 0;
  readonly #summariesBytes: number;
  readonly #checksums: readonly number[];
  readonly #stripes = new Map<number, Uint8Array | undefined>();
  #summaries: { readonly all: Summary[] | undefined } | undefined;

  static open(path: string): SegmentFile | undefined {
    const first = readAt(path, 0, firstReadBytes);
    if (first === undefined || first.length < headBytes) return undefined;
    if (first.readUInt32BE(0) !== magic || first.readUInt32BE(4) !== formatVersion) return undefined;
    const length = first.readUInt32BE(8);
    if (length > directoryBytesMax) return undefined;
    const end = headBytes + length;
    const bytes = end <= first.length ? first.subarray(headBytes, end) : readAt(path, headBytes, length);
    if (bytes === undefined || length === 0 || crc32(bytes) !== first.readUInt32BE(12)) return undefined;
    const directory = msgpack.unpack(bytes) as Directory;
    return directory[0] === basename(path) ? new SegmentFile(path, end, directory) : undefined;
  }

  private constructor(path: string, partsStart: number, [, blocks, summariesBytes, checksums]: Directory) {
    this.#path = path;
    this.#partsStart = this.encodedBytes = partsStart;
    this.#summariesBytes = summariesBytes;
    this.#checksums = checksums;
    for (const [index, stored] of blocks.entries()) {
      const block = new FiledBlock(this, index, this.#stripeBytes, stored);
      this.blocks.push(block);
      this.#stripeBytes += block.shape.stripeBytes;
    }
  }

  stripe(stripe: number): Uint8Array | undefined {
    if (!this.#stripes.has(stripe)) this.#stripes.set(stripe, this.#part(stripe, this.#stripeBytes));
    return this.#stripes.get(stripe);
  }

  /** What `stripe` has answered is empty afterwards. */
  dropStripes(): void {
    for (const stripe of this.#stripes.values()) if (stripe !== undefined) freeBytes(stripe);
    this.#stripes.clear();
  }

  summaries(): Summary[] | undefined {
    if (this.#summaries === undefined) {
      const bytes = this.#part(stripeCount, this.#summariesBytes);
      const decoded = bytes && decodeSummaries(bytes);
      this.#summaries = { all: decoded?.summaries };
      this.encodedBytes += decoded?.uncompressedBytes ?? 0;
    }
    return this.#summaries.all;
  }

  #part(index: number, length: number): Uint8Array | undefined {
    const bytes = readAt(this.#path, this.#partsStart + index * this.#stripeBytes, length);
    if (bytes === undefined || (bytes.length === length && crc32(bytes) === this.#checksums[index])) return bytes;
    try {
      // The next search misses the file, and has it built again.
      rmSync(this.#path);
    } catch {
      // It stays damaged, and is found out each time.
    }
    return undefined;
  }
}

class FiledBlock implements Block, BlockFacts {
  readonly fromSeq: number;
  readonly toSeq: number;
  readonly minNanos: bigint;
  readonly maxNanos: bigint;
  readonly storedBytes: number;
  readonly contentBytes: number;
  readonly hasFoldingLetters: boolean;
  readonly hasWideKeys: boolean;
  readonly shape: FilterShape;
  /** Within each stripe of the file. */
  readonly stripeStart: number;
  readonly #file: SegmentFile;
  readonly #index: number;

  constructor(file: SegmentFile, index: number, stripeStart: number, stored: StoredBlock) {
    this.#file = file;
    this.#index = index;
    this.stripeStart = stripeStart;
    [this.fromSeq, this.toSeq, this.minNanos, this.maxNanos, this.storedBytes, this.contentBytes] = stored;
    this.hasFoldingLetters = stored[6];
    this.hasWideKeys = stored[9] ?? false;
    this.shape = { stripeBytes: stored[7], probes: stored[8] };
  }

  get facts(): BlockFacts {
    const { fromSeq, toSeq, minNanos, maxNanos, storedBytes, contentBytes, hasFoldingLetters, hasWideKeys } = this;
    return { fromSeq, toSeq, minNanos, maxNanos, storedBytes, contentBytes, hasFoldingLetters, hasWideKeys };
  }

  sources(): readonly SourceCount[] | undefined {
    return this.#file.summaries()?.[this.#index]?.sources;
  }

  mayHaveAttribute(name: string): boolean {
    return this.#file.summaries()?.[this.#index]?.attributeNames?.includes(name) ?? true;
  }

  mayMeet(requirements: Requirements): boolean {
    if (this.shape.stripeBytes === 0 || (!this.hasWideKeys && needsWideKeys(requirements))) return true;
    const needles = needlesOf(requirements, this.hasFoldingLetters);
    return needles.every((group) => group.some((keys) => this.#mayHoldAll(keys)));
  }

  #mayHoldAll(keys: Int32Array): boolean {
    for (const key of keys) {
      const stripe = this.#file.stripe(stripeOf(key));
      if (stripe !== undefined && !mayHold(this.shape, stripe, this.stripeStart, key)) return false;
    }
    return true;
  }
}

/** Fewer bytes at the end of the file; undefined when it cannot be read. */
function readAt(path: string, position: number, length: number): Buffer | undefined {
  const bytes = Buffer.allocUnsafe(length);
  try {
    const descriptor = openSync(path, 'r');
    try {
      return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position));
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return undefined;
  }
}
