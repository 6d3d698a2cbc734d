/** Evaluates `| unwrap name` and the filters after it on a column. */
import type { Unwrap } from '../common/syntax.js';
import { unwrapConversions } from '../metrics/samples.js';
import { groupRowsMax } from '../segment/directory.js';
import type { Run } from '../segment/group-reader.js';
import { noCode, unknownCode, type ColumnValues } from '../segment/values.js';
import { passed, rejected, unsure, type BlockRows } from './block-rows.js';
import type { ColumnPipeline } from './column-pipeline.js';
import type { ColumnStep } from './comparison.js';

/** The unwrapped number of each row. */
const numbers = new Float64Array(groupRowsMax);

export class ColumnUnwrap {
  readonly #unwrap: Unwrap;
  readonly #pipeline: ColumnPipeline;
  readonly #filters: readonly ColumnStep[];
  /** The number of each code, which is NaN until it is first needed. */
  readonly #known = new WeakMap<ColumnValues, Float64Array>();

  constructor(unwrap: Unwrap, pipeline: ColumnPipeline) {
    this.#unwrap = unwrap;
    this.#pipeline = pipeline;
    this.#filters = unwrap.filters.map((stage) => pipeline.conditionOf(stage));
  }

  /**
   * Returns the number of each passing row, valid until the next call. A row whose value is not a number becomes
   * `unsure`.
   */
  apply(rows: BlockRows, run: Run): Float64Array {
    const column = this.#pipeline.names(rows, run, this.#unwrap.name);
    if (typeof column === 'object') this.#convert(rows, run, column);
    else {
      const number = column === undefined ? NaN : this.#parse(column);
      numbers.fill(number, run.from, run.to);
      if (Number.isNaN(number)) rows.change(run, passed, column === '' ? rejected : unsure);
    }
    for (const filter of this.#filters) filter(rows, run);
    return numbers;
  }

  #convert({ states }: BlockRows, { from, to }: Run, values: ColumnValues): void {
    const byCode = this.#known.get(values) ?? new Float64Array(values.size).fill(NaN);
    this.#known.set(values, byCode);
    const { codes } = values;
    for (let row = from; row < to; row += 1) {
      if (states[row] !== passed) continue;
      const code = codes[row] as number;
      let number = byCode[code] as number;
      if (Number.isNaN(number)) {
        if (code !== noCode && code !== unknownCode) number = byCode[code] = this.#numberOf(values, code);
        if (Number.isNaN(number)) states[row] = code === noCode ? rejected : unsure;
      }
      numbers[row] = number;
    }
  }

  #numberOf(values: ColumnValues, code: number): number {
    const plain = this.#unwrap.conversion === 'number' ? values.plainNumber(code) : NaN;
    return Number.isNaN(plain) ? this.#parse(values.text(code)) : plain + 0;
  }

  /** Adding 0 turns -0 into 0, as for a record. */
  #parse(text: string): number {
    return (unwrapConversions[this.#unwrap.conversion].parse(text) ?? NaN) + 0;
  }
}
