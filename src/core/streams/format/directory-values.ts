/** The values of the segment directory. docs/formats/streams.md has the layouts. Numbers are doubles, because some are infinite. */
import { LogboomError } from '../../../lib/base/errors.js';
import { newIdOffsets, type SegmentRun, type SegmentSummary } from '../common/segment-summary.js';

const version = 1;
const summaryBytes = 1 + 18 * 8;
const rowBytes = 7 * 8 + 6;

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

function newValue(length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes[0] = version;
  return bytes;
}

const corrupt = (what: string): LogboomError =>
  new LogboomError('DATA_CORRUPT', `a ${what} of the segment directory has an unknown version or a wrong length`);

/** @param ids those of the summary's segments, in seq order */
export function encodeRunValue(summary: SegmentSummary, ids: readonly number[]): Uint8Array {
  const numbers = [
    [summary.streamId, summary.fromSeq, summary.toSeq, summary.count, summary.lostCount, summary.plainCount],
    [summary.idMin, summary.idMax, summary.sealLsnMax, summary.fileBytes, summary.fileBytesMin],
    [summary.searchVersionMin, summary.searchVersionMax, summary.blockCount],
    [summary.eventMsMin, summary.eventMsMax, summary.appendTimeMsMax, summary.lastAppendMsMin],
    ids,
  ].flat();
  const bytes = newValue(1 + 8 * numbers.length);
  const view = viewOf(bytes);
  numbers.forEach((number, at) => view.setFloat64(1 + 8 * at, number));
  return bytes;
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeRunValue(bytes: Uint8Array): SegmentRun {
  if (bytes[0] !== version || bytes.length < summaryBytes) throw corrupt('run');
  const view = viewOf(bytes);
  let fields = 0;
  const next = (): number => view.getFloat64(1 + 8 * fields++);
  const summary = {
    streamId: next(),
    fromSeq: next(),
    toSeq: next(),
    count: next(),
    lostCount: next(),
    plainCount: next(),
    idMin: next(),
    idMax: next(),
    sealLsnMax: next(),
    fileBytes: next(),
    fileBytesMin: next(),
    searchVersionMin: next(),
    searchVersionMax: next(),
    blockCount: next(),
    eventMsMin: next(),
    eventMsMax: next(),
    appendTimeMsMax: next(),
    lastAppendMsMin: next(),
  };
  if (bytes.length !== summaryBytes + 8 * summary.count) throw corrupt('run');
  const idOffsets = newIdOffsets(summary);
  for (let at = 0; at < idOffsets.length; at += 1) idOffsets[at] = next() - summary.idMin;
  return Object.assign(summary, { idOffsets });
}

/** @param rows the summaries of a run's single segments */
export function encodePageValue(rows: readonly SegmentSummary[]): Uint8Array {
  const bytes = newValue(1 + rowBytes * rows.length);
  const view = viewOf(bytes);
  rows.forEach((row, index) => {
    const at = 1 + rowBytes * index;
    view.setFloat64(at, row.toSeq);
    view.setFloat64(at + 8, row.sealLsnMax);
    view.setFloat64(at + 16, row.fileBytes);
    view.setFloat64(at + 24, row.eventMsMin);
    view.setFloat64(at + 32, row.eventMsMax);
    view.setFloat64(at + 40, row.appendTimeMsMax);
    view.setFloat64(at + 48, row.lastAppendMsMin);
    view.setUint32(at + 56, row.blockCount);
    view.setUint8(at + 60, row.searchVersionMax);
    view.setUint8(at + 61, row.lostCount);
  });
  return bytes;
}

/** A run's page has a row for each segment. Rows are decoded one by one, because most lookups need only one. */
export class RunPage {
  readonly run: SegmentRun;
  readonly bytes: Uint8Array;
  readonly #view: DataView;

  /** @throws LogboomError DATA_CORRUPT */
  constructor(run: SegmentRun, bytes: Uint8Array) {
    if (bytes[0] !== version || bytes.length !== 1 + rowBytes * run.count) throw corrupt('page');
    this.run = run;
    this.bytes = bytes;
    this.#view = viewOf(bytes);
  }

  toSeqAt(index: number): number {
    return this.#view.getFloat64(1 + rowBytes * index);
  }

  rowAt(index: number): SegmentSummary {
    const { run } = this;
    const view = this.#view;
    const at = 1 + rowBytes * index;
    const id = run.idMin + (run.idOffsets[index] as number);
    const fileBytes = view.getFloat64(at + 16);
    const searchVersion = view.getUint8(at + 60);
    const lostCount = view.getUint8(at + 61);
    return {
      streamId: run.streamId,
      fromSeq: index === 0 ? run.fromSeq : this.toSeqAt(index - 1),
      toSeq: this.toSeqAt(index),
      count: 1,
      lostCount,
      plainCount: Number(lostCount === 0 && searchVersion === 0),
      idMin: id,
      idMax: id,
      sealLsnMax: view.getFloat64(at + 8),
      fileBytes,
      fileBytesMin: fileBytes,
      searchVersionMin: searchVersion || Infinity,
      searchVersionMax: searchVersion,
      blockCount: view.getUint32(at + 56),
      eventMsMin: view.getFloat64(at + 24),
      eventMsMax: view.getFloat64(at + 32),
      appendTimeMsMax: view.getFloat64(at + 40),
      lastAppendMsMin: view.getFloat64(at + 48),
    };
  }

  rows(): SegmentSummary[] {
    return Array.from({ length: this.run.count }, (_, index) => this.rowAt(index));
  }
}
