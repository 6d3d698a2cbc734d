/** Applies a pipeline's `drop` and `mask` to bytes. Unmasked bytes are preserved, even if they are not UTF-8. */
import { isUtf8 } from '../../../lib/base/protobuf.js';
import type { UserRegexp, MatchSpan } from '../../../lib/parsers/pattern.js';
import type { CompiledRedaction } from '../../../server/pipelines/check-parsing.js';
import type { Labels } from './source.js';

export interface RedactionCounts {
  droppedRecords: number;
  maskedMatches: number;
}

export interface Masked {
  readonly bytes: Buffer;
  /** The number of additional bytes removed from the end of a text that was already cut. */
  readonly cutBytes: number;
}

/** `start` and `end` are byte offsets. */
interface Replacement {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** A cut may fall inside a secret, whose first part then matches no pattern. So this much before a cut is left out too. */
const cutMarginBytes = 8 * 1024;

export class Redactor {
  readonly counts: RedactionCounts;
  readonly #rules: CompiledRedaction;
  readonly #labels = new WeakMap<Labels, Labels>();

  constructor(rules: CompiledRedaction, counts: RedactionCounts) {
    this.#rules = rules;
    this.counts = counts;
  }

  /** Counts the record if it is to be dropped. */
  drops(bytes: Buffer): boolean {
    const isDropped = this.#isDropped(bytes);
    if (isDropped) this.counts.droppedRecords += 1;
    return isDropped;
  }

  /** Whether a record with this text would be dropped or masked. The counters do not change. */
  matches(bytes: Buffer): boolean {
    return this.#isDropped(bytes) || this.#find(bytes).length > 0;
  }

  /** Returns the same Buffer if nothing is replaced. */
  mask(bytes: Buffer, isCut = false): Masked {
    return this.#replace(bytes, this.#find(bytes), isCut);
  }

  maskText(text: string): string {
    return this.mask(Buffer.from(text)).bytes.toString();
  }

  /**
   * Masks a value that is stored apart from its name. Patterns may find a secret by its name, so they are also run on
   * the usual spellings, such as `name=value`.
   */
  maskField(name: string, value: Buffer, isCut = false): Masked {
    if (this.#rules.mask.length === 0) return { bytes: value, cutBytes: 0 };
    const spellings = [
      ['', ''],
      [`${name}=`, ''],
      [`${name}="`, '"'],
      [`"${name}":"`, '"'],
    ] as const;
    const found = spellings.flatMap(([before, after]) => {
      const prefix = Buffer.from(before);
      return this.#find(Buffer.concat([prefix, value, Buffer.from(after)])).map(({ start, end, text }) => ({
        start: Math.max(0, start - prefix.length),
        end: Math.min(value.length, end - prefix.length),
        text,
      }));
    });
    return this.#replace(
      value,
      found.filter(({ start, end }) => start < end),
      isCut,
    );
  }

  /** Masks the labels that a message has brought, which are those that differ from `own`. */
  maskLabels(labels: Labels, own: Labels): Labels {
    let masked = this.#labels.get(labels);
    if (masked === undefined) {
      const valueOf = (name: string, value: string): string =>
        own[name] === value ? value : this.maskField(name, Buffer.from(value)).bytes.toString();
      masked = Object.fromEntries(Object.entries(labels).map(([name, value]) => [name, valueOf(name, value)]));
      this.#labels.set(labels, masked);
    }
    return masked;
  }

  #isDropped(bytes: Buffer): boolean {
    if (this.#rules.drop.length === 0) return false;
    const text = bytes.toString().replaceAll('\0', '');
    return this.#rules.drop.some((pattern) => pattern.test(text));
  }

  /** Every pattern sees the original text, so that one mask cannot remove the text that another matches on. */
  #find(bytes: Buffer): Replacement[] {
    if (this.#rules.mask.length === 0) return [];
    const text = bytes.toString();
    // UTF-16 that is taken for UTF-8 has a NUL beside each letter.
    const plain = text.replaceAll('\0', '');
    const found = this.#rules.mask.flatMap(({ pattern, replacement }) =>
      secretsIn(plain, pattern).map(([start, end]) => ({ start, end, text: replacement })),
    );
    if (found.length === 0 || (plain.length === bytes.length && isUtf8(bytes, 0, bytes.length))) return found;
    const { starts, ends } = offsetsOf(text, bytes);
    return found.map((one) => ({ ...one, start: starts[one.start] as number, end: ends[one.end - 1] as number }));
  }

  /** Matches that overlap become one. */
  #replace(bytes: Buffer, found: Replacement[], isCut: boolean): Masked {
    const cutBytes = isCut && this.#rules.mask.length > 0 ? Math.min(cutMarginBytes, bytes.length >> 1) : 0;
    if (found.length === 0 && cutBytes === 0) return { bytes, cutBytes };
    let keptEnd = bytes.length - cutBytes;
    // The margin must not split a UTF-8 character.
    for (let steps = 0; steps < 3 && ((bytes[keptEnd] ?? 0) & 0xc0) === 0x80; steps += 1) keptEnd += 1;
    const parts: Buffer[] = [];
    let at = 0;
    for (const { start, end, text } of found.sort((left, right) => left.start - right.start)) {
      if (start >= keptEnd) break;
      if (start >= at) {
        parts.push(bytes.subarray(at, start), Buffer.from(text));
        this.counts.maskedMatches += 1;
      }
      at = Math.max(at, end);
    }
    parts.push(bytes.subarray(at, Math.max(at, keptEnd)));
    return { bytes: Buffer.concat(parts), cutBytes: bytes.length - keptEnd };
  }
}

/** Returns the named groups of each match, or the whole match if no named group took part. */
function secretsIn(text: string, pattern: UserRegexp): MatchSpan[] {
  const named = [...pattern.groups.values()];
  return pattern.spans(text).flatMap((groups) => {
    const chosen = named.map((number) => groups[number]).filter((span) => span !== undefined);
    return (chosen.length > 0 ? chosen : [groups[0] as MatchSpan]).filter(([start, end]) => start < end);
  });
}

/** Maps each UTF-16 unit of `text`, except NULs, to its range in the bytes that it was decoded from. */
function offsetsOf(text: string, bytes: Buffer): { starts: number[]; ends: number[] } {
  const [starts, ends]: [number[], number[]] = [[], []];
  let at = 0;
  for (const character of text) {
    // The decoder gives one U+FFFD for up to three bytes that are not UTF-8.
    const length =
      character === '\ufffd'
        ? ([3, 2].find((count) => at + count <= bytes.length && bytes.toString('utf8', at, at + count) === character) ??
          1)
        : Buffer.byteLength(character);
    for (let unit = 0; unit < character.length && character !== '\0'; unit += 1) {
      starts.push(at);
      ends.push(at + length);
    }
    at += length;
  }
  return { starts, ends };
}
