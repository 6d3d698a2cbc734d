/** A row of a segment, as the stages of a query see a record. */
import { shapeFieldsStart } from '../../../lib/records/parts.js';
import type { Labels, RecordView } from '../common/records.js';
import { KnownAttributes } from '../records/fields.js';
import { nanosOf } from './directory.js';

const noFields: Labels = new Map();

export class RowView implements RecordView {
  seq = 0;
  bytes: Buffer = Buffer.alloc(0);
  start = 0;
  end = 0;
  labels = noFields;
  ms = 0;
  nanos = 0;
  shapes: Buffer = Buffer.alloc(0);
  shapeStart = 0;
  shapeEnd = 0;
  #attributes: Labels | undefined;
  readonly #known = new KnownAttributes();

  /** The labels must be set first. */
  setShape(shapes: Buffer, start: number, end: number): void {
    if (shapes !== this.shapes) this.#known.clear();
    this.shapes = shapes;
    this.shapeStart = start;
    this.shapeEnd = end;
    this.#attributes = undefined;
  }

  timeNanos(): bigint {
    return nanosOf(this.ms, this.nanos);
  }

  attributes(): Labels {
    if (this.#attributes !== undefined) return this.#attributes;
    const start = shapeFieldsStart(this.shapes, this.shapeStart);
    const { shapeEnd: end } = this;
    return (this.#attributes = start >= end ? noFields : this.#known.read(this.labels, this.shapes, start, end));
  }
}
