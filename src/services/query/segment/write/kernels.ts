/**
 * Runs kernels/builder.ts, which does a build's work for each row and each byte. A thread builds one segment at a time,
 * and uses the same memory for the next.
 */
import { unescapeLogfmt } from '../../../../lib/parsers/common/logfmt.js';
import { levelOfLine } from '../../../../lib/parsers/level-of-line.js';
import {
  keyList,
  levelLetters,
  levelOfFields,
  showsLevel,
  spellings,
  type Key,
  type Level,
} from '../../../../lib/parsers/level.js';
import { endOfQuery } from '../../../../lib/parsers/url-query.js';
import { readAttributes } from '../../../../lib/records/reader.js';
import { writeAttributes } from '../../../../lib/records/writer.js';
import { noFilter, shapeOfFilter, type BloomFilter, type FilterSizing } from '../../filter/bloom.js';
import { loadModule, WasmInstance } from '../../../../lib/platform/wasm.js';
import { foldBeyondAscii } from '../../filter/words.js';
import { PartReader, PartWriter } from '../part.js';
import { compiled, type KernelFunctions } from './compiled.js';

/** What the kernels ask about the fields of one kind. kernels/base/host.ts documents the functions. */
export interface ColumnHost {
  columnOfKey(key: number, start: number, end: number, depth: number): number;
  seedOfKey(key: number, start: number, end: number): number;
  noteCompound(key: number, start: number, end: number): void;
  noteOdd(key: number, start: number, end: number): void;
  judgeColumn(column: number): void;
}

/** The memory cannot shrink, so it is replaced once this many builds in a row have used under a third of it. */
const smallBuildsMax = 8;
const keptBytes = 2 ** 24;

const hashSeed = (Math.random() * 2 ** 32) | 1;

let module: object | undefined;
let current: Kernels | undefined;

function kernelsOfThread(): Kernels {
  // Only a full collection frees a memory that was given up, and a builder makes too little garbage to cause one.
  if (current === undefined && module !== undefined) globalThis.gc?.();
  return (current ??= new Kernels());
}

/**
 * Returns a buffer in the kernels' memory, whose contents `encodeSegment` takes without a copy. The buffer is valid only
 * until that or this function is called, and must not be freed.
 */
export function kernelBuffer(bytes: number): Buffer {
  const kernels = kernelsOfThread();
  const start = kernels.reset(bytes);
  return kernels.heap.subarray(start, start + bytes);
}

/** Hands out one `kernelBuffer` part by part. */
export function kernelAllocator(totalBytes: number): (bytes: number) => Buffer {
  const buffer = kernelBuffer(totalBytes);
  let used = 0;
  return (bytes) => buffer.subarray(used, (used += bytes));
}

/** Begins a segment, and passes the address of each of the contents in the kernels' memory. */
export function withKernels<Result>(
  contents: readonly Buffer[],
  build: (kernels: Kernels, starts: readonly number[]) => Result,
): Result {
  const kernels = kernelsOfThread();
  try {
    return build(kernels, kernels.place(contents));
  } finally {
    endBuild();
  }
}

/** Gives the memory up if it has long been too large. A build without `withKernels` must call this itself. */
export function endBuild(): void {
  if (current?.endBuild() === false) current = undefined;
}

export class Kernels {
  readonly call: KernelFunctions;
  /** The hosts of the current group, in the order of `fieldKinds`. */
  columnHosts: readonly ColumnHost[] = [];
  readonly #wasm: WasmInstance<KernelFunctions>;
  #smallBuilds = 0;

  constructor() {
    this.#wasm = new WasmInstance((module ??= loadModule(compiled)), { host: this.#hostFunctions() });
    this.call = this.#wasm.functions;
    this.reset(0);
    defineLevels(this.call, (text) => this.pass(Buffer.from(text)));
  }

  /** Any call of a kernel may empty this view, and those that were made of it. */
  get heap(): Buffer {
    return this.#wasm.heap;
  }

  /** Frees all memory, and allocates so many bytes, whose address is the same each time. */
  reset(bytes: number): number {
    this.call.reset(hashSeed);
    return this.call.allocateForSegment(bytes);
  }

  /** Frees all memory but that of the contents, copies those that lie elsewhere, and returns the address of each. */
  place(contents: readonly Buffer[]): number[] {
    const { buffer } = this.heap;
    const starts = contents.map((content) => (content.buffer === buffer ? content.byteOffset : 0));
    const first = this.reset(0);
    let end = first;
    let copiedBytes = 0;
    contents.forEach(({ length }, at) => {
      if (starts[at] === 0) copiedBytes += length;
      else end = Math.max(end, (starts[at] as number) + length);
    });
    this.reset(end - first + copiedBytes);
    contents.forEach((content, at) => {
      if (starts[at] !== 0) return;
      this.heap.set(content, (starts[at] = end));
      end += content.length;
    });
    return starts;
  }

  /** Returns whether the memory is worth keeping. */
  endBuild(): boolean {
    this.columnHosts = [];
    const isSmall = this.heap.length > Math.max(keptBytes, 3 * this.call.usedBytes());
    this.reset(0);
    this.#smallBuilds = isSmall ? this.#smallBuilds + 1 : 0;
    return this.#smallBuilds < smallBuildsMax;
  }

  /** Copies bytes for the next call, and returns their range. */
  pass(bytes: Uint8Array): [start: number, end: number] {
    const start = this.call.roomForArgument(bytes.length);
    this.heap.set(bytes, start);
    return [start, start + bytes.length];
  }

  /** Returns a view of the kernels' `Bytes` at this address, which is valid until the next call. */
  bytes(address: number): Buffer {
    const { heap } = this;
    const start = heap.readInt32LE(address);
    return heap.subarray(start, start + heap.readInt32LE(address + 4));
  }

  /** @param keys the address of their `Bytes`, or 0 for no filter */
  filter(keys: number, storedBytes: number, sizing: FilterSizing): BloomFilter {
    const { stripeBytes, probes } =
      keys === 0 ? noFilter : shapeOfFilter(this.bytes(keys).length / 4, storedBytes, sizing);
    if (stripeBytes === 0) return noFilter;
    const bits = new Uint8Array(this.bytes(this.call.filterBits(keys, sizing.stripes, stripeBytes, probes)));
    return { stripeBytes, probes, bits };
  }

  #hostFunctions(): Record<string, (...numbers: number[]) => number | void> {
    const hostOf = (kind: number): ColumnHost => this.columnHosts[kind] as ColumnHost;
    const rewritten = new PartWriter(256);
    return {
      failForMemory: () => {
        throw new RangeError(
          `a segment's build needs more than the ${this.heap.length} bytes that it could get; lower sealing.segmentBytes`,
        );
      },
      columnOfKey: (kind, key, start, end, depth) => hostOf(kind).columnOfKey(key, start, end, depth),
      seedOfKey: (kind, key, start, end) => hostOf(kind).seedOfKey(key, start, end),
      noteCompound: (kind, key, start, end) => hostOf(kind).noteCompound(key, start, end),
      noteOdd: (kind, key, start, end) => hostOf(kind).noteOdd(key, start, end),
      judgeColumn: (column) => this.columnHosts.forEach((host) => host.judgeColumn(column)),
      levelOfLine: (start, end, hint) =>
        numberedLevels.indexOf(levelOfLine(this.heap, start, end, numberedLevels[hint])),
      levelOfFields: (address) => {
        const fields = new Map<string, string>();
        for (const input = new PartReader(this.bytes(address)); input.left > 0;) fields.set(input.text(), input.text());
        const { stated, hint } = levelOfFields(fields);
        return numberedLevels.indexOf(stated) | (numberedLevels.indexOf(hint) << 8);
      },
      endOfQuery: (lineStart, start, end) => endOfQuery(this.heap, lineStart, start, end),
      foldBeyondAscii: (start, end) => foldBeyondAscii(this.heap, start, end),
      unescapeLogfmt: (start, end, out) =>
        out + this.heap.write(unescapeLogfmt(this.heap.toString('utf8', start, end)), out),
      rewriteAttributes: (start, end, out) => {
        const attributes = readAttributes(Buffer.from(this.heap.subarray(start, end)), 0, end - start);
        rewritten.reset(0);
        writeAttributes(
          rewritten,
          attributes.map(({ key, value }) => [key, value]),
        );
        return out + rewritten.written.copy(this.heap, out);
      },
    };
  }
}

const numberedLevels: readonly (Level | undefined)[] = [undefined, ...(Object.keys(spellings) as Level[])];
const usages = ['word', 'capitals', 'apart', 'value'] as const;
const roles = { none: 0, first: 1, second: 2, lesser: 3, conditional: 4, message: 5 };

function roleOf(key: Key): number {
  if (key.isMessage) return roles.message;
  if (key.rank === undefined || key.rank > 1) return showsLevel(key) ? roles.lesser : roles.none;
  if ((key.initials ?? key.needs ?? key.value) !== undefined) return roles.conditional;
  return key.rank === 0 ? roles.first : roles.second;
}

/** Hands the words and keys of levels to kernels/text/level-tables.ts, whose enums have the same numbers. */
function defineLevels(call: KernelFunctions, pass: (text: string) => [start: number, end: number]): void {
  numberedLevels.forEach((level, number) => {
    call.defineLevelName(...pass(level ?? 'unknown'), number);
    if (level === undefined) return;
    for (const [index, usage] of usages.entries())
      for (const word of spellings[level][usage]?.split(' ') ?? []) call.defineLevelWord(...pass(word), number, index);
  });
  for (const [letter, level] of Object.entries(levelLetters))
    call.defineLevelLetter(letter.charCodeAt(0), numberedLevels.indexOf(level));
  for (const [names, key] of keyList)
    for (const name of names.replaceAll('.', '').split(' '))
      call.defineLevelKey(...pass(name), roleOf(key), key.rank !== undefined);
}
