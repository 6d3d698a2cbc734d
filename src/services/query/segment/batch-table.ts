/** The parts of a segment file with the headers of its batches, and with the record numbers of their producers. */
import { isCodec } from '../../../lib/base/ports/compressor.js';
import type { BatchHeader, BatchTable, SegmentProducer } from '../../../lib/base/ports/segment-codec.js';
import type { SeqRange } from '../common/records.js';
import { partBytesMax, unreadable, type PartReader, type PartWriter } from './part.js';

/** Writes the headers field by field, because similar numbers compress better side by side. */
export function writeHeaders(out: PartWriter, headers: readonly BatchHeader[]): void {
  out.number(headers.length);
  for (const { recordCount } of headers) out.number(recordCount);
  for (const { storedBytes } of headers) out.number(storedBytes);
  headers.forEach(({ lsn }, at) => out.signed(lsn - (headers[at - 1]?.lsn ?? 0)));
  headers.forEach(({ appendTimeMs }, at) => out.signed(appendTimeMs - (headers[at - 1]?.appendTimeMs ?? 0)));
  for (const { codec } of headers) out.number(codec);
  for (const { uncompressedBytes } of headers) out.number(uncompressedBytes);
  writeProducers(out, headers);
  out.reserve(4 * headers.length);
  for (const { contentCrc } of headers) out.length = out.bytes.writeUInt32BE(contentCrc, out.length);
}

function writeProducers(out: PartWriter, headers: readonly BatchHeader[]): void {
  const known = new Map<string, { readonly number: number; next: number }>();
  for (const { producer, recordCount } of headers) {
    if (producer === undefined) {
      out.number(0);
      continue;
    }
    const { id, epoch, lsn, firstRecordNumber } = producer;
    const key = `${lsn} ${epoch} ${id}`;
    const before = known.get(key);
    const own = before ?? { number: known.size + 1, next: 0 };
    const jumps = firstRecordNumber !== own.next;
    out.number(2 * own.number + Number(jumps));
    if (before === undefined) {
      known.set(key, own);
      out.sized(Buffer.from(id));
      out.number(epoch);
      out.number(lsn);
    }
    if (jumps) out.number(firstRecordNumber);
    own.next = firstRecordNumber + recordCount;
  }
}

/** @throws SegmentUnreadable */
export function readTable(input: PartReader, { fromSeq, toSeq }: SeqRange): BatchTable {
  const count = input.count();
  const firstSeqs = new Float64Array(count + 1);
  const bytesBefore = new Float64Array(count + 1);
  firstSeqs[0] = fromSeq;
  input.sums(firstSeqs.subarray(1), fromSeq, false);
  if (firstSeqs[count] !== toSeq) throw unreadable('its batches do not have the records of its range');
  input.sums(bytesBefore.subarray(1), 0, false);
  const lsns = new Float64Array(count);
  const appendTimesMs = new Float64Array(count);
  input.sums(lsns, 0, true);
  input.sums(appendTimesMs, 0, true);
  const codecs = new Uint8Array(input.raw(count));
  if (!codecs.every(isCodec)) throw unreadable('a batch has an unknown codec');
  const uncompressedBytes = new Uint32Array(count);
  let total = 0;
  for (let at = 0; at < count; at += 1) total += uncompressedBytes[at] = input.atMost(partBytesMax - total);
  const producers = readProducers(input, firstSeqs);
  const contentCrcs = new Uint32Array(count);
  const crcs = input.raw(4 * count);
  for (let at = 0; at < count; at += 1) contentCrcs[at] = crcs.readUInt32BE(4 * at);
  return { firstSeqs, bytesBefore, lsns, appendTimesMs, codecs, uncompressedBytes, contentCrcs, ...producers };
}

function readProducers(
  input: PartReader,
  firstSeqs: Float64Array,
): Pick<BatchTable, 'producerNumbers' | 'firstRecordNumbers' | 'producers'> {
  const count = firstSeqs.length - 1;
  const producerNumbers = new Uint32Array(count);
  const firstRecordNumbers = new Float64Array(count);
  const producers: SegmentProducer[] = [];
  const nextNumbers = [0];
  for (let at = 0; at < count; at += 1) {
    const stored = input.atMost(2 * producers.length + 3);
    const number = (producerNumbers[at] = stored >> 1);
    if (number === 0) continue;
    if (number > producers.length) producers.push({ id: input.text(), epoch: input.number(), lsn: input.number() });
    const first = (firstRecordNumbers[at] = stored % 2 === 1 ? input.number() : (nextNumbers[number] ?? 0));
    nextNumbers[number] = first + ((firstSeqs[at + 1] as number) - (firstSeqs[at] as number));
  }
  return { producerNumbers, firstRecordNumbers, producers };
}

export function writeSpans(out: PartWriter, headers: readonly BatchHeader[]): void {
  const spans = new Map<number, { first: number; last: number }>();
  for (const { producer, recordCount } of headers) {
    if (producer === undefined) continue;
    const first = producer.firstRecordNumber;
    const span = spans.get(producer.lsn) ?? { first, last: first };
    span.first = Math.min(span.first, first);
    span.last = Math.max(span.last, Math.min(first + (recordCount - 1), Number.MAX_SAFE_INTEGER));
    spans.set(producer.lsn, span);
  }
  out.number(spans.size);
  for (const [lsn, { first, last }] of spans) for (const number of [lsn, first, last - first]) out.number(number);
}

/** Returns the spans in the layout of `SegmentCodec.producerSpans`. @throws SegmentUnreadable */
export function readSpans(input: PartReader): Float64Array {
  const spans = new Float64Array(3 * input.count());
  for (let at = 0; at < spans.length; at += 3) {
    spans[at] = input.number();
    spans[at + 2] = (spans[at + 1] = input.number()) + input.number() + 1;
  }
  return spans;
}
