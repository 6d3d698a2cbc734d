/** Turns stored batches into rows, through an export's filter. Runs in a worker thread. */
import { topicLabel } from '../../query/common/records.js';
import type { QueryBatch, PipelineEntry, Labels, SeqRange } from '../../query/common/records.js';
import { BatchReader, detectedLevelLabel, pipelineOf, queryOf, shownFieldsOf } from '../../query/for-tasks.js';
import { exactPairsOf, pairsOf, StoredPairs, type Pairs } from './pairs.js';
import type { RowToWrite } from './rows.js';
import type { FileSpec } from './types.js';

/** The memory overhead of a row. */
const rowBytes = 64;
const noFields: readonly string[] = [];

/** A filter's selector may be left out. */
export const queryOfFilter = (filter: string): string => (/^\s*(?:[|!]|$)/.test(filter) ? `{}${filter}` : filter);

export interface ExportRows {
  readonly rows: RowToWrite[];
  /** The first record that was not processed. */
  readonly toSeq: number;
  /** The append time of the last processed record. */
  readonly lastAppendMs: number;
}

/**
 * Returns the rows of the range, but stops at `bytesMax`, because labels that a batch holds once are repeated in every
 * row.
 */
export function exportRowsOf(
  spec: FileSpec,
  topic: string,
  batches: readonly QueryBatch[],
  range: SeqRange,
  bytesMax: number,
): ExportRows {
  const maker = new RowMaker(spec, topic);
  const { reader } = maker;
  const rows: RowToWrite[] = [];
  let bytes = 0;
  let toSeq = range.fromSeq;
  let lastAppendMs = 0;
  for (const batch of batches) {
    lastAppendMs = Math.floor(batch.appendTimeMs);
    for (reader.open(batch); reader.nextFrom(0, range.fromSeq) && reader.seq < range.toSeq;) {
      toSeq = reader.seq + 1;
      const row = maker.row(lastAppendMs);
      if (row === undefined) continue;
      rows.push(row);
      bytes += rowBytes + row.line.length + row.labels.length + row.attributes.length + (row.exactPairs?.length ?? 0);
      for (const field of row.fields) bytes += 8 + (field?.length ?? 0);
      if (bytes >= bytesMax) return { rows, toSeq, lastAppendMs };
    }
    // The reader has skipped the erased records at the end of the batch.
    toSeq = Math.max(toSeq, Math.min(range.toSeq, batch.firstSeq + batch.recordCount));
  }
  return { rows, toSeq, lastAppendMs };
}

class RowMaker {
  readonly reader: BatchReader;
  readonly #fields: readonly string[];
  readonly #pipeline;
  /** The filter drops, keeps or renames labels. A row must not show what it has dropped. */
  readonly #changesLabels: boolean = false;
  readonly #pairs = new StoredPairs();
  #labels = { bytes: undefined as Buffer | undefined, start: 0, pairs: pairsOf([]) };

  constructor({ filter, fields }: FileSpec, topic: string) {
    this.#fields = fields;
    if (filter === '' && fields.length === 0) {
      // Every batch has its own memory, so that lines need no copy.
      this.reader = new BatchReader(topic, (bytes) => Buffer.allocUnsafe(bytes));
      return;
    }
    const text = queryOfFilter(filter);
    const query = queryOf(text);
    this.reader = new BatchReader(topic);
    this.#pipeline = pipelineOf(text);
    this.#changesLabels =
      query.type === 'log' && query.stages.some(({ type }) => ['drop', 'keep', 'label-format'].includes(type));
  }

  /** Returns the row of the reader's current record, or undefined if the filter drops it. */
  row(appendTimeMs: number): RowToWrite | undefined {
    const { reader } = this;
    const entry = this.#pipeline?.run(reader);
    if (entry === undefined && this.#pipeline !== undefined) return undefined;
    let labels;
    let attributes;
    if (entry !== undefined && this.#changesLabels) [labels, attributes] = shownPairs(entry);
    else {
      labels = this.#storedLabels();
      attributes = this.#pairs.read(reader.bytes, reader.stored.attributesStart, reader.stored.attributesEnd);
    }
    return {
      seq: reader.seq,
      appendTimeMs,
      nanos: reader.stored.timestampNanos() ?? null,
      line: entry === undefined ? reader.bytes.subarray(reader.start, reader.end) : Buffer.from(entry.line()),
      labels: labels.json,
      attributes: attributes.json,
      exactPairs: exactPairsOf(labels, attributes),
      fields: entry === undefined ? noFields : this.#fieldsOf(entry),
    };
  }

  #storedLabels(): Pairs {
    const { bytes, stored } = this.reader;
    const start = stored.labelsStart();
    if (this.#labels.bytes !== bytes || this.#labels.start !== start) {
      this.#labels = { bytes, start, pairs: this.#pairs.read(bytes, start, stored.labelsEnd()) };
    }
    return this.#labels.pairs;
  }

  #fieldsOf(entry: PipelineEntry): (string | null)[] {
    return this.#fields.map((name) => wellFormed(entry.label(name)) || null);
  }
}

/**
 * Returns the labels and attributes as a search shows them, without the two that a search adds. Parsed fields count as
 * attributes.
 */
function shownPairs(entry: PipelineEntry): [Pairs, Pairs] {
  const { labels, attributes, parsed } = shownFieldsOf(entry);
  const added = entry.record.attributes().has(detectedLevelLabel) ? '' : detectedLevelLabel;
  const listed = (fields: Labels, without: string): [string, string][] =>
    [...fields].filter(([name]) => name !== without).map(([name, value]) => [name, wellFormed(value)]);
  return [pairsOf(listed(labels, topicLabel)), pairsOf([...listed(attributes, added), ...listed(parsed, '')])];
}

/** A parser or a template can leave half a surrogate pair, for which other programs refuse a whole JSON file. */
const wellFormed = (text: string): string => text.replaceAll(/\p{Surrogate}/gu, '\ufffd');
