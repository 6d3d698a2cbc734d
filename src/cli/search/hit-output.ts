import { isUtf8 } from 'node:buffer';
import type { Hit } from '../../client/index.js';
import { withoutColorCodes } from '../../lib/parsers/common/colors.js';
import { withoutAliases } from '../../services/query/common/shown-fields.js';
import { asData, toEscapedJsonLine, toJsonLine, type CommandContext } from '../common/context.js';
import { escapeControls, formatTime } from '../common/format.js';
import { fieldText } from '../output/record-output.js';
import type { PatternMatcher } from './matcher.js';

export interface HitStyle {
  /** Whether to show the topic, shard and seq of each hit. */
  readonly lineNumber?: boolean | undefined;
  readonly timestamps?: boolean | undefined;
  readonly attributes?: boolean | undefined;
  /** Several topics are searched, so each line names its own. */
  readonly withTopic?: boolean | undefined;
  readonly highlight?: PatternMatcher | undefined;
  /** A line that has no match itself is shown with the labels and attributes that have one. */
  readonly matchedFields?: PatternMatcher | undefined;
}

export interface OutputLine {
  readonly hit: Hit;
  /** Whether the line is shown only as the context of a match. */
  readonly isContext?: boolean;
  /** Whether there is a gap between this line and the previous one. */
  readonly beginsGroup?: boolean;
}

const lineFeed = Buffer.from('\n');

/** Rounds down, even for times before 1970. */
export const timeMsOf = ({ timeNanos }: Hit): number =>
  Number(timeNanos / 1_000_000n - (timeNanos % 1_000_000n < 0n ? 1n : 0n));

/** On a terminal, this also escapes the control characters that JSON leaves unescaped. */
export function jsonLine({ io }: CommandContext, value: unknown): string {
  return io.stdout.isTTY === true ? toEscapedJsonLine(value) : toJsonLine(value);
}

export class HitPrinter {
  readonly #context: CommandContext;
  readonly #style: HitStyle;
  readonly #forTerminal: boolean;

  constructor(context: CommandContext, style: HitStyle) {
    this.#context = context;
    this.#forTerminal = context.io.stdout.isTTY === true;
    this.#style = this.#forTerminal ? { ...style, lineNumber: true, timestamps: true } : style;
  }

  /** Writes in chunks of about the size of a pipe's buffer. */
  async print(lines: Iterable<OutputLine>): Promise<void> {
    await this.#context.output.writeAll(lines, (line) => this.#parts(line));
  }

  #parts(line: OutputLine): Uint8Array[] {
    const { format } = this.#context;
    if (format === 'json') return [Buffer.from(jsonLine(this.#context, hitJson(line)))];
    const head = format === 'raw' ? '' : this.#head(line);
    return head === '' ? [this.#value(line), lineFeed] : [Buffer.from(head), this.#value(line), lineFeed];
  }

  /** As in grep, `:` follows the position of a match, and `-` that of a context line. */
  #head({ hit, isContext, beginsGroup }: OutputLine): string {
    const { lineNumber, withTopic, timestamps, attributes, matchedFields } = this.#style;
    const { palette } = this.#context;
    const mark = isContext ? '-' : ':';
    const place = lineNumber ? `${hit.topic}#${hit.shard}${mark}${hit.seq}${mark}` : withTopic ? hit.topic + mark : '';
    const time = timestamps ? `${formatTime(timeMsOf(hit))} ` : '';
    const matched = isContext ? [] : (matchedFields?.decidingFields(hit.text, hit) ?? []);
    const fields = attributes
      ? [hit.labels, hit.attributes, hit.parsed].flatMap((each) => Object.entries(each))
      : matched;
    const head =
      place + (this.#forTerminal ? ' ' : '') + time + (attributes || fields.length > 0 ? fieldsText(fields) : '');
    return (beginsGroup ? `${palette.dim('--')}\n` : '') + (head === '' ? '' : palette.dim(head));
  }

  #value({ hit, isContext }: OutputLine): Uint8Array {
    const highlight = isContext ? undefined : this.#style.highlight;
    // Decoding would change invalid UTF-8, which a pipe must get unchanged.
    if (!this.#forTerminal && !(highlight && isUtf8(hit.line))) return hit.line;
    const { palette } = this.#context;
    const whole = this.#forTerminal ? withoutColorCodes(hit.text) : hit.text;
    // The CR of a CRLF line end is stored, but is no part of the text.
    const text = this.#forTerminal ? whole.replace(/\r$/, '') : whole;
    const shown = (start: number, end?: number): string =>
      this.#forTerminal ? escapeControls(text.slice(start, end)) : text.slice(start, end);
    let result = '';
    let at = 0;
    for (const [start, end] of highlight?.spans(whole) ?? []) {
      result += shown(at, start) + palette.match(shown(start, end));
      at = end;
    }
    return Buffer.from(result + shown(at));
  }
}

function fieldsText(fields: readonly (readonly [key: string, value: string])[]): string {
  return `{${withoutAliases(fields)
    .map(([key, value]) => fieldText(key, value))
    .join(' ')}} `;
}

function hitJson({ hit, isContext }: OutputLine): object {
  const { topic, shard, seq, line } = hit;
  const unlessEmpty = (fields: object): object | undefined =>
    Object.keys(fields).length === 0 ? undefined : asData(fields);
  return {
    topic,
    shard,
    seq,
    time: formatTime(timeMsOf(hit)),
    // The timestamp is a string, because JavaScript and jq would round the number.
    timestampUnixNanos: String(hit.timeNanos),
    ...(isUtf8(line) ? { value: hit.text } : { valueBase64: line.toString('base64') }),
    labels: asData(hit.labels),
    attributes: unlessEmpty(hit.attributes),
    parsed: unlessEmpty(hit.parsed),
    context: isContext ? true : undefined,
  };
}
