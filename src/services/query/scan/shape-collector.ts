/** Masks lines where they are scanned, which spares patterns the encoding, ordering and paging of hits. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { shapeOf } from '../../../lib/patterns/mask.js';
import { rejected, unsure, type BlockRows } from '../columns/block-rows.js';
import { encodePage, withinLimit, type LineKind, type LabelSet, type MaskedPage } from '../common/masked-pages.js';
import type { PipelineEntry, Labels } from '../common/records.js';
import type { ShapesSearch } from '../common/shard-search.js';
import { detectedLevelLabel } from '../pipeline/detected-level.js';
import { recordParts, type Run } from '../segment/group-reader.js';

const exampleBytes = 1024;
/** Multiples of the golden ratio spread evenly, and do not align with any periodic pattern in a log. */
const goldenRatio = (Math.sqrt(5) - 1) / 2;

export class PageBuilder {
  readonly #page: MaskedPage = { kinds: [], labelSets: [], kindOf: [], labelSetOf: [], seqs: [], offsetsMs: [] };
  /** The index of each kind, by level and shape. */
  readonly #kinds = new Map<string, Map<string, number>>();
  readonly #originNanos: bigint;

  constructor(originNanos: bigint) {
    this.#originNanos = originNanos;
  }

  /** Returns the index that `add` takes. */
  addLabels(labels: LabelSet): number {
    return this.#page.labelSets.push(labels) - 1;
  }

  add(line: Uint8Array, level: string, labelSet: number, seq: number, timeNanos: bigint): void {
    const page = this.#page;
    const offsetMs = Number(timeNanos - this.#originNanos) / 1e6;
    const index = this.#kindOf(shapeOf(line, 0, line.length), level);
    const kind = page.kinds[index] as LineKind;
    if (offsetMs < kind.exampleMs) {
      kind.example = asBuffer(line).toString('utf8', 0, exampleBytes);
      kind.exampleMs = offsetMs;
    }
    page.kindOf.push(index);
    page.labelSetOf.push(labelSet);
    page.seqs.push(seq);
    page.offsetsMs.push(offsetMs);
  }

  finish(): Uint8Array {
    return encodePage(this.#page);
  }

  #kindOf(shape: string, level: string): number {
    let ofLevel = this.#kinds.get(level);
    if (ofLevel === undefined) this.#kinds.set(level, (ofLevel = new Map<string, number>()));
    const known = ofLevel.get(shape);
    if (known !== undefined) return known;
    ofLevel.set(shape, this.#page.kinds.length);
    return this.#page.kinds.push({ shape, level, example: '', exampleMs: Infinity }) - 1;
  }
}

export class ShapeCollector {
  readonly #page: PageBuilder;
  readonly #labelSets = new Map<Labels, number>();
  readonly #leftOut: number;
  readonly #bytesMax: number;

  constructor({ originNanos, leftOut, bytesMax }: ShapesSearch) {
    this.#leftOut = leftOut;
    this.#page = new PageBuilder(originNanos);
    this.#bytesMax = bytesMax;
  }

  add(entry: PipelineEntry): void {
    const { record } = entry;
    if (this.#isLeftOut(record.seq)) return;
    let labelSet = this.#labelSets.get(record.labels);
    if (labelSet === undefined) {
      labelSet = this.#page.addLabels([...entry.fields().labels]);
      this.#labelSets.set(record.labels, labelSet);
    }
    const level = entry.label(detectedLevelLabel) || 'unknown';
    this.#page.add(entry.line(), level, labelSet, record.seq, record.timeNanos());
  }

  /** The lines of the sample have to be read. The others never become records. */
  addRun(rows: BlockRows, { from, to }: Run): void {
    rows.requireText(recordParts);
    const { states } = rows;
    for (let row = from; row < to; row += 1)
      if (states[row] !== rejected) states[row] = this.#isLeftOut(rows.shardSeqAt(row)) ? rejected : unsure;
  }

  #isLeftOut(seq: number): boolean {
    const multiple = seq * goldenRatio;
    return multiple - Math.floor(multiple) < this.#leftOut;
  }

  finish(): Uint8Array {
    return withinLimit(this.#page.finish(), this.#bytesMax);
  }
}
