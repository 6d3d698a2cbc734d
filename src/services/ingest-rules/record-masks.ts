/** Applies masks to one record at a time: to its value, its attributes and its labels. */
import { replaceContent } from '../../lib/records/writer.js';
import type { EncodedLabelSet, LabelPair, LabelSets } from '../ingest/label-sets.js';
import type { OpenRecord, Verdict } from '../ingest/rules.js';
import { SlowMask, type CompiledRules, type RuleId } from './compiled.js';
import { pairsOf, type RecordView } from './record-view.js';

interface MaskedLabels {
  readonly rules: CompiledRules;
  readonly labels: EncodedLabelSet;
  readonly matched: readonly RuleId[];
}

/** A record that masks have made too long leaves this much space for its mark and the reference to its labels. */
const markBytes = 256;
const withheld = '***';
/** Protobuf, MessagePack and OTLP's JSON keep a field's name apart from its value, in ways that no pattern expects. */
// oxlint-disable-next-line no-control-regex -- these bytes are the tags and lengths of binary formats
const encodedFields = /[\0-\x08\x0e-\x1a]|\ufffd|"key"\s*:\s*"[^"]*"\s*,\s*"value"\s*:\s*\{|"stringValue"/;
const maskedLabels = new WeakMap<EncodedLabelSet, MaskedLabels>();

export class RecordMasks {
  readonly #view: RecordView;
  readonly #labelSets: LabelSets;
  readonly #recordBytesMax: number;

  constructor(view: RecordView, labelSets: LabelSets, recordBytesMax: number) {
    this.#view = view;
    this.#labelSets = labelSets;
    this.#recordBytesMax = recordBytesMax;
  }

  /**
   * Rewrites the record that the view has open, and returns whether it has changed.
   *
   * @param mayMatch the result of `mayMatchValue`
   */
  mask(rules: CompiledRules, record: OpenRecord, mayMatch: boolean, marks: Verdict['marks']): boolean {
    return (mayMatch || this.#needsMasks(rules, record)) && this.#mask(rules, record, marks);
  }

  maskLabels(rules: CompiledRules, labels: EncodedLabelSet): EncodedLabelSet {
    const known = maskedLabels.get(labels);
    if (known?.rules === rules) {
      for (const id of known.matched) rules.matched.push(id);
      return known.labels;
    }
    const pairs = pairsOf(labels.encoded).map(([key, value]): LabelPair => {
      const bytes = Buffer.from(key + value);
      const middle = Buffer.byteLength(key);
      const mayMatch = rules.mayMatchField(bytes, 0, middle, middle, bytes.length);
      return mayMatch ? [maskedText(rules, key), maskedValue(rules, key, value)] : [key, value];
    });
    const masked = this.#labelSets.of(new Map(pairs));
    maskedLabels.set(labels, { rules, labels: masked, matched: [...rules.matched] });
    return masked;
  }

  #needsMasks(rules: CompiledRules, { cutBytes, isUnfinished, isContinued, isUnread }: OpenRecord): boolean {
    for (let index = 0; index < this.#view.attributeCount; index += 1) if (this.#isSuspect(rules, index)) return true;
    return cutBytes > 0 || isUnfinished || isContinued === true || isUnread;
  }

  #isSuspect({ mayMatchField }: CompiledRules, index: number): boolean {
    const view = this.#view;
    const name = view.keyAt(index).text;
    const binary = isBinaryName(name) ? binaryFieldOf([name, view.textAt(index)]) : undefined;
    if (binary === undefined) return view.testAttribute(index, mayMatchField);
    const bytes = Buffer.concat([Buffer.from(binary.name), binary.bytes]);
    const middle = bytes.length - binary.bytes.length;
    return mayMatchField(bytes, 0, middle, middle, bytes.length);
  }

  #mask(rules: CompiledRules, record: OpenRecord, marks: Verdict['marks']): boolean {
    const { redactor } = rules;
    const { fields, valueStart, valueEnd, cutBytes, isUnfinished, isUnread } = record;
    const withhold = (reason: string): Buffer => {
      marks.push({ kind: 'syntax', cause: `masked whole, because ${reason}` });
      return Buffer.from(withheld);
    };
    const sent = {
      value: Buffer.from(fields.bytes.subarray(valueStart, valueEnd)),
      attributes: pairsOf(fields.written),
    };
    let value: Buffer = sent.value;
    const binaries = sent.attributes.map(binaryFieldOf);
    // A pattern must not see Base64, in which a chance match would destroy a key.
    const suspects = binaries.map((binary, index) => binary === undefined && this.#isSuspect(rules, index));
    let attributes = sent.attributes.map((pair, index) => {
      const binary = binaries[index];
      return binary && this.#isSuspect(rules, index) ? withBinaryField(pair, maskedBinary(rules, binary)) : pair;
    });
    try {
      const isOpaque =
        (isUnread && encodedFields.test(value.toString())) ||
        redactor.cannotDecide(value, isUnfinished || cutBytes > 0);
      const masked = redactor.maskMessage(
        { value, attributes, cutBytes },
        isUnfinished,
        (index) => suspects[index] === true,
      );
      attributes = masked.attributes.map((pair, index) =>
        suspects[index] ? [redactor.maskText(pair[0]), pair[1]] : pair,
      );
      value = isOpaque ? withhold('its encoding may hide a secret') : masked.value;
      if (record.isContinued) {
        value = withoutFirstWord(value);
        marks.push({ kind: 'size', cause: 'masks did not see the start of its line, so a part of a secret may show' });
      }
    } catch (error) {
      if (!(error instanceof SlowMask)) throw error;
      value = withhold(error.message);
      attributes = attributes.filter((_, index) => !suspects[index]);
    }
    // Rewriting reorders the fields, and which records the prefilter passes differs between workers.
    if (value.equals(sent.value) && isSame(attributes, sent.attributes)) return false;
    const bytesMax = Math.max(fields.length, this.#recordBytesMax - markBytes);
    replaceContent(fields, value, attributes);
    if (fields.length <= bytesMax) return true;
    marks.push({ kind: 'size', cause: 'masks made it longer than limits.recordBytes, so it is cut' });
    attributes = attributes.map((pair, index) => {
      if (suspects[index]) return [pair[0], withheld];
      const hasGrown = binaries[index] && pair[1].length > (sent.attributes[index] as LabelPair)[1].length;
      return hasGrown && isBinaryName(pair[0]) ? [pair[0], Buffer.from(withheld).toString('base64')] : pair;
    });
    replaceContent(fields, value, attributes);
    replaceContent(fields, value.subarray(0, Math.max(0, value.length - (fields.length - bytesMax))), attributes);
    return true;
  }
}

export const maskedText = ({ redactor }: CompiledRules, text: string): string =>
  unlessSlow(() => redactor.maskText(text));

export const maskedValue = ({ redactor }: CompiledRules, name: string, value: string): string =>
  unlessSlow(() => redactor.maskField(name, Buffer.from(value)).bytes.toString());

function maskedBinary(rules: CompiledRules, { name, bytes }: BinaryField): BinaryField {
  const masked = unlessSlow(() => rules.binaryRedactor.maskField(name, bytes).bytes);
  return { name: maskedText(rules, name), bytes: Buffer.from(masked) };
}

function unlessSlow<Masked>(mask: () => Masked): Masked | string {
  try {
    return mask();
  } catch (error) {
    if (error instanceof SlowMask) return withheld;
    throw error;
  }
}

/** No pattern can tell whether the beginning of a continued line is the rest of a secret. */
function withoutFirstWord(value: Buffer): Buffer {
  const word = /^[!-\xff]{1,256}[\x80-\xbf]*/.exec(value.toString('latin1', 0, 260))?.[0];
  return word === undefined ? value : Buffer.concat([Buffer.from(withheld), value.subarray(word.length)]);
}

const isSame = (one: readonly LabelPair[], other: readonly LabelPair[]): boolean =>
  one.length === other.length && one.every(([key, value], at) => key === other[at]?.[0] && value === other[at][1]);

/** Kafka's keys and headers that are not UTF-8 are stored in Base64; see docs/formats/kafka-records.md. */
const keyName = 'kafka.key.base64';
const headerPrefix = 'kafka.header.base64.';

interface BinaryField {
  /** The attribute would have this name if its bytes were text. */
  readonly name: string;
  readonly bytes: Buffer;
}

const isBinaryName = (name: string): boolean => name === keyName || name.startsWith(headerPrefix);

/** Returns undefined for an attribute that is text. Another protocol's sender can put text under such a name too. */
function binaryFieldOf([name, value]: LabelPair): BinaryField | undefined {
  if (!isBinaryName(name)) return undefined;
  const bytes = Buffer.from(value, 'base64');
  if (bytes.toString('base64') !== value) return undefined;
  return { name: name === keyName ? 'kafka.key' : name.slice(headerPrefix.length), bytes };
}

/** Returns the attribute with other content. It stays a key if it was one. */
const withBinaryField = ([stored]: LabelPair, { name, bytes }: BinaryField): LabelPair => [
  stored === keyName ? keyName : headerPrefix + name,
  bytes.toString('base64'),
];
