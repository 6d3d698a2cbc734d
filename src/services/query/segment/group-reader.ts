/** The columns of one group, each decoded when it is first asked for. All methods throw SegmentUnreadable. */
import type { Labels } from '../common/records.js';
import { readLabels } from '../records/fields.js';
import { nanosPerMs, type Block, type Group, type GroupPart } from './directory.js';
import { otherFields, readFieldList, type FieldKind, type FieldList } from './field-list.js';
import { unreadable, type Part, type PartReader } from './part.js';
import type { RowView } from './row-view.js';
import type { SegmentFile } from './segment-file.js';
import { StoredValues, type Column } from './values.js';

/** The rows of one source in a block: from `from` up to `to`, counted in the group. */
export interface Run {
  readonly from: number;
  readonly to: number;
  /** Of its values. */
  readonly bytes: number;
  readonly minMs: number;
  readonly maxMs: number;
  readonly labels: Labels;
  /** Its encoded labels are `labelBytes[labelsStart, labelsEnd)` of the group. */
  readonly labelsStart: number;
  readonly labelsEnd: number;
}

export class GroupReader {
  readonly rowCount: number;
  readonly #file: SegmentFile;
  readonly #group: Group;
  readonly #topic: string;
  #runs: { readonly bytes: Buffer; readonly byBlock: Map<Block, Run[]> } | undefined;
  #seqs: Float64Array | undefined;
  #times: Float64Array | undefined;
  #nanos: Buffer | undefined;
  #bounds: Float64Array | undefined;
  #shapes: StoredValues | undefined;
  #fields: FieldList | undefined;
  readonly #values = new Map<Part, StoredValues>();

  constructor(file: SegmentFile, group: Group, topic: string) {
    this.rowCount = group.blocks.reduce((sum, block) => sum + block.rowCount, 0);
    this.#file = file;
    this.#group = group;
    this.#topic = topic;
  }

  /** One at least. */
  runsOf(block: Block): readonly Run[] {
    return (this.#runs ??= this.#readRuns()).byBlock.get(block) as Run[];
  }

  get labelBytes(): Buffer {
    return (this.#runs ??= this.#readRuns()).bytes;
  }

  get seqs(): Float64Array {
    if (this.#seqs !== undefined) return this.#seqs;
    const { fromSeq, toSeq } = this.#file.directory;
    const seqs = this.#readDifferences('seqs', fromSeq);
    for (let row = 0; row < seqs.length; row += 1) {
      const seq = seqs[row] as number;
      if (seq < fromSeq || seq >= toSeq) throw unreadable('a row is outside of its range');
    }
    return (this.#seqs = seqs);
  }

  /** The milliseconds of the event times. */
  get times(): Float64Array {
    return (this.#times ??= this.#readDifferences('times', 0));
  }

  /** The nanoseconds after them, which few queries need. */
  nanosAt(row: number): number {
    const planes = (this.#nanos ??= this.#read('nanos').raw(3 * this.rowCount));
    const count = this.rowCount;
    const nanos =
      (planes[row] as number) | ((planes[count + row] as number) << 8) | ((planes[2 * count + row] as number) << 16);
    if (nanos >= nanosPerMs) throw unreadable('a row has too many nanoseconds');
    return nanos;
  }

  /** The value of a row is from `bounds[row]` up to `bounds[row + 1]` in the texts of all blocks, one after another. */
  get bounds(): Float64Array {
    if (this.#bounds !== undefined) return this.#bounds;
    const input = this.#read('lengths');
    const bounds = new Float64Array(this.rowCount + 1);
    let row = 0;
    for (const block of this.#group.blocks) {
      const start = bounds[row] as number;
      for (const to = row + block.rowCount; row < to; row += 1)
        bounds[row + 1] = (bounds[row] as number) + input.number();
      if ((bounds[row] as number) - start !== block.text.size) throw unreadable('the values do not fill their block');
    }
    return (this.#bounds = bounds);
  }

  get shapes(): StoredValues {
    return (this.#shapes ??= new StoredValues(this.#read('shapes'), new Uint32Array(this.rowCount)));
  }

  /** The same object for the same field. */
  column(kind: FieldKind, name: string): Column {
    const columns = this.#fieldList[kind];
    const listed = columns.get(columns.has(name) ? name : otherFields);
    if (typeof listed !== 'object') return listed;
    let values = this.#values.get(listed);
    if (values === undefined) {
      values = new StoredValues(this.#file.read(listed), new Uint32Array(this.rowCount));
      this.#values.set(listed, values);
    }
    return values;
  }

  mayHaveAttribute(name: string): boolean {
    const { attributes } = this.#fieldList;
    return attributes.has(name) || attributes.get(otherFields) !== '';
  }

  /** Undefined when there are too many to list. */
  attributeNames(): string[] | undefined {
    const { attributes } = this.#fieldList;
    return attributes.get(otherFields) === ''
      ? [...attributes.keys()].filter((name) => name !== otherFields)
      : undefined;
  }

  /** Sets all of the view but its value. */
  show(view: RowView, run: Run, row: number): void {
    const { codes, bytes, bounds } = this.shapes;
    const shape = codes[row] as number;
    view.seq = this.seqs[row] as number;
    view.ms = this.times[row] as number;
    view.nanos = this.nanosAt(row);
    view.labels = run.labels;
    view.setShape(bytes, bounds[shape] as number, bounds[shape + 1] as number);
  }

  get #fieldList(): FieldList {
    return (this.#fields ??= readFieldList(this.#read('fields')));
  }

  #read(part: GroupPart): PartReader {
    return this.#file.read(this.#group.parts[part]);
  }

  #readDifferences(part: GroupPart, origin: number): Float64Array {
    const input = this.#read(part);
    const values = new Float64Array(this.rowCount);
    for (let row = 0, value = origin; row < values.length; row += 1) values[row] = value += input.signed();
    return values;
  }

  #readRuns(): { readonly bytes: Buffer; readonly byBlock: Map<Block, Run[]> } {
    const input = this.#read('runs');
    const byBlock = new Map<Block, Run[]>();
    let [row, minMs] = [0, 0];
    for (const block of this.#group.blocks) {
      const end = row + block.rowCount;
      const runs: Run[] = [];
      while (runs.length < block.runCount) {
        const labelsStart = input.skip(input.number());
        const labelsEnd = input.position;
        const labels = readLabels(this.#topic, input.bytes, labelsStart, labelsEnd);
        const from = row;
        row += input.atMost(end - row);
        const bytes = input.number();
        minMs += input.signed();
        runs.push({ from, to: row, bytes, minMs, maxMs: minMs + input.number(), labels, labelsStart, labelsEnd });
      }
      if (row !== end || runs.length === 0) throw unreadable('the runs do not fill their block');
      byBlock.set(block, runs);
    }
    return { bytes: input.bytes, byBlock };
  }
}
