/** The code that the formats for lines and for JSON share. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { ContentError } from '../../../../lib/content/content-error.js';
import { textEncodingOf } from '../../../../lib/content/encoding.js';
import type { LineEnds } from '../../../../lib/content/line-ends.js';
import { describeNotText } from '../../../../lib/content/not-text.js';
import { textProblemOf } from '../../../../lib/parsers/common/valid-text.js';
import type { EventTimeFinder } from '../../../../lib/parsers/event-time/finder.js';
import type { JsonEventsState } from '../../../../lib/parsers/json-events.js';
import type { Format } from '../../../ingest/format.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';

export interface TextOptions {
  /** The encoding of a body that has no byte order mark. If it is undefined, the bytes are not converted. */
  readonly encoding?: string | undefined;
  /** The body is neither converted nor checked for being text. */
  readonly isBinary?: boolean;
  /**
   * A producer counts its records by their line feeds. Its repeats must also give the records that 0.3.0 stored, so text
   * that is not UTF-8 gets no mark.
   */
  readonly hasProducer?: boolean;
  readonly labels: readonly LabelPair[];
  /** Every record gets these attributes. */
  readonly attributes?: readonly LabelPair[];
  readonly key?: string | undefined;
  /** Released programs send whole files to Logboom's own route, so only the size of their body is limited. */
  readonly takesAnyCount?: boolean;
  /** This is set when the body is a piece of a streamed request. */
  readonly piece?: BodyPiece;
}

export interface BodyPiece {
  /** The progress after the earlier pieces, or undefined until a piece has been consumed. */
  readonly after: BodyProgress | undefined;
  /** `open`: more follows, so an unfinished record is left for the next piece. `cut`: the request broke off. */
  readonly end: 'open' | 'whole' | 'cut';
}

/** Any worker may get the next piece, so this holds all that it must know of the earlier ones. */
export interface BodyProgress {
  /** The count of whole lines. */
  readonly lines: number;
  readonly encoding: string;
  readonly lineEnds?: LineEnds;
  readonly times: EventTimeFinder['memory'];
  readonly events?: JsonEventsState;
}

export interface TextReport {
  /** The next piece must begin with the bytes that were not consumed. */
  readonly consumedBytes: number;
  readonly progress: BodyProgress;
  /** Hints about parameters that the sender may have missed. */
  readonly hints: readonly string[];
}

export type TextFormat<Options> = Format<Options, RecordWriter, TextReport>;

export function resume(out: RecordWriter, { piece, takesAnyCount = false }: TextOptions): void {
  out.isBodyCut = piece?.end === 'cut';
  out.takesAnyCount = takesAnyCount;
  const after = piece?.after;
  if (after === undefined) return;
  out.line = after.lines;
  out.times.finder.memory = after.times;
}

/** Logs begin with ASCII, and so in UTF-16 every other byte is 0. */
function utf16WithoutMark(body: Buffer): string | undefined {
  const head = body.toString('latin1', 0, 10);
  if (/^(?:[\t-~]\0){5}/.test(head)) return 'utf-16le';
  return /^(?:\0[\t-~]){5}/.test(head) ? 'utf-16be' : undefined;
}

/** @throws LogboomError CODEC_NOT_SUPPORTED for a body that is not text, INVALID_ARGUMENT */
export function encodingOfBody(body: Buffer, declared: string | undefined): string {
  try {
    const { name } = textEncodingOf(body, declared ?? utf16WithoutMark(body));
    const kind = describeNotText(body, name);
    if (kind === undefined) return name;
    throw new LogboomError('CODEC_NOT_SUPPORTED', `the body ${kind}; binary=true stores its bytes as they are`);
  } catch (error) {
    if (!(error instanceof ContentError)) throw error;
    throw new LogboomError('INVALID_ARGUMENT', `the body ${error.message}: convert it to UTF-8`);
  }
}

/** Returns the mark for text that is not UTF-8. */
export function encodingMarkOf(bytes: Buffer, start: number, end: number): string | undefined {
  const problem = textProblemOf(bytes, start, end);
  return problem && `${problem}; name its encoding as the charset of Content-Type`;
}

const sampledRecords = 5;
/** A line that was written just now in another zone may seem up to 12 hours old. */
const oldMs = 13 * 3_600_000;

/** Checks the first records of an import for old times, and suggests `time=auto` if no time mode is set. */
export class TimeHint {
  readonly hints: string[] = [];
  readonly #finder: EventTimeFinder;
  #left: number;

  constructor({ times }: RecordWriter, isWanted: boolean) {
    this.#finder = times.finder;
    this.#left = isWanted && times.isUnset ? sampledRecords : 0;
  }

  get isSampling(): boolean {
    return this.#left > 0;
  }

  sample(bytes: Buffer, start: number, end: number): void {
    if (this.#left === 0) return;
    this.#left -= 1;
    const finder = this.#finder;
    if (!finder.findInLine(bytes, start, end)) return;
    this.#left = 0;
    const atMs = Number(finder.nanos / 1_000_000n);
    if (finder.nowMs - atMs < oldMs) return;
    this.hints.push(
      `the records have times of their own, such as ${new Date(atMs).toISOString()}, but are stored under the time of ` +
        'this request; send them with time=auto to find them by their own',
    );
  }
}
