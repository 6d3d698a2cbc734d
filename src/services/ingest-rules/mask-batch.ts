/**
 * Masks a verified batch in a worker. The records keep their number and their order.
 *
 * The same batch and masks must give the same bytes on every node, because their checksum identifies a producer's retry.
 */
import { crc32 } from '@node-rs/crc32';
import { acceptOwnBatch, type StreamsLimits } from '../../core/streams/index.js';
import { ByteBuffer, scratchAllocator } from '../../lib/base/byte-buffer.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { parseErrorKey } from '../../lib/base/marks.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { checkLabelledRecordSet, checkRecordSet } from '../../lib/records/check.js';
import { RecordReader } from '../../lib/records/reader.js';
import { RecordSetWriter, writeAttributes } from '../../lib/records/writer.js';
import { compressZstd, decompressRecordSet } from '../../lib/zstd/sync.js';
import { cutKey } from '../../server/pipelines/redactor.js';
import { LabelSets, type EncodedLabelSet } from '../ingest/label-sets.js';
import type { Verdict } from '../ingest/rules.js';
import type { MaskJob, MaskOutcome } from './all-writers.js';
import { compiledMasks, type CompiledRules, type RuleId } from './compiled.js';
import { RecordMasks } from './record-masks.js';
import { pairsOf, RecordView } from './record-view.js';
import type { MaskSet } from './rule-set.js';

/** The agent says by this attribute what a listener says by `cutKey`. */
const agentCutKey = 'cut_bytes';

// A worker runs one task at a time, so these serve them all.
const contentOf = scratchAllocator();
const out = new RecordSetWriter(64 * 1024);
const fields = new ByteBuffer(4096);
const labelSets = new LabelSets();

/** @throws LogboomError BATCH_TOO_LARGE, RECORD_TOO_LARGE, ATTRIBUTES_TOO_LARGE */
export function maskBatch(job: MaskJob): MaskOutcome {
  try {
    return maskWith(compiledMasks(job.sets), job);
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    // The replacements have taken the batch over a limit, which its sender can neither foresee nor mend. So they are left out.
    const sets = (JSON.parse(job.sets) as MaskSet[]).map((set) => ({
      ...set,
      mask: set.mask.map(({ pattern }) => ({ pattern, replacement: '' })),
    }));
    return maskWith(compiledMasks(JSON.stringify(sets)), job);
  }
}

function maskWith(rules: CompiledRules, { batch, limits }: MaskJob): MaskOutcome {
  const { codec, recordCount } = batch;
  const hasLabelSets = codec === Codec.zstdLabels;
  const masker = new BatchMasker(rules, limits);
  masker.write(decompressRecordSet(batch, batch.payload, contentOf), hasLabelSets);
  const counts = [...masker.counts].map(([{ set, rule }, records]) => ({ set, rule, records }));
  if (!masker.isChanged) return { batch: undefined, counts };
  const content = out.payload;
  (hasLabelSets ? checkLabelledRecordSet : checkRecordSet)(content, limits);
  const payload = codec === Codec.none ? new Uint8Array(content) : compressZstd(content);
  const masked = { codec, recordCount, uncompressedBytes: content.length, payload };
  return { batch: acceptOwnBatch(masked, crc32(content), limits), counts };
}

class BatchMasker {
  isChanged = false;
  readonly counts = new Map<RuleId, number>();
  readonly #rules: CompiledRules;
  readonly #view = new RecordView();
  readonly #masks: RecordMasks;
  /** The batch was sent with these label sets, which are listed by their numbers. */
  readonly #labels: (EncodedLabelSet | undefined)[] = [undefined];

  constructor(rules: CompiledRules, limits: StreamsLimits) {
    this.#rules = rules;
    this.#masks = new RecordMasks(this.#view, labelSets, limits.recordBytesMax);
  }

  /** Writes the masked records to `out`. */
  write(content: Buffer, hasLabelSets: boolean): void {
    out.reset();
    const reader = new RecordReader().open(content, hasLabelSets);
    for (let hasRecord = true; hasRecord;) {
      hasRecord = reader.next();
      // A label set is stored even if no record refers to it.
      for (let number = this.#labels.length; number <= reader.labelSetCount; number += 1)
        this.#writeLabels(content.subarray(reader.labelsStart(number), reader.labelsEnd(number)), number);
      if (hasRecord) this.#writeRecord(content, reader);
    }
  }

  #writeLabels(encoded: Buffer, number: number): void {
    const labels = labelSets.of(pairsOf(encoded));
    this.#labels.push(labels);
    this.#rules.matched.length = 0;
    const masked = this.#masks.maskLabels(this.#rules, labels);
    const isSame = Buffer.compare(masked.encoded, labels.encoded) === 0;
    this.isChanged ||= !isSame;
    out.labelSet(isSame ? encoded : masked.encoded, number);
  }

  #writeRecord(content: Buffer, reader: RecordReader): void {
    const rules = this.#rules;
    reader.enter();
    const { start, end, numberStart, numberEnd, labelSet } = reader;
    fields.length = 0;
    fields.reserve(end - start);
    fields.copy(content, start, numberStart);
    fields.copy(content, numberEnd, end);
    const valueStart = reader.valueStart - start - (reader.valueStart > numberStart ? numberEnd - numberStart : 0);
    const valueEnd = valueStart + reader.valueEnd - reader.valueStart;
    const labels = this.#labels[labelSet];
    const record = { fields, valueStart, valueEnd, labels, cutBytes: 0, isUnfinished: false, isUnread: false };
    this.#view.open(record);
    record.isUnfinished = isCut(this.#view);
    if (rules.matched.length > 0) rules.matched.length = 0;
    if (labels !== undefined) this.#masks.maskLabels(rules, labels);
    const marks: Verdict['marks'] = [];
    const mayMatch = rules.mayMatchValue(fields.bytes, valueStart, valueEnd);
    if (this.#masks.mask(rules, record, mayMatch, marks)) this.isChanged = true;
    if (marks.length > 0 && !pairsOf(fields.written).some(([key]) => key === parseErrorKey))
      writeAttributes(fields, [[parseErrorKey, marks.map(({ cause }) => cause).join('; ')]]);
    for (const id of rules.matched) this.counts.set(id, (this.counts.get(id) ?? 0) + 1);
    out.begin(labelSet, fields.length);
    out.out.append(fields);
    out.end(labelSet);
  }
}

/** A record with such a mark may end within a secret. */
const isCut = (view: RecordView): boolean =>
  (view.attributeText(cutKey) ?? view.attributeText(agentCutKey)) !== undefined ||
  view.attributeText('unfinished') === 'true';
