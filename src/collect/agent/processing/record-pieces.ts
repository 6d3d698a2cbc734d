/**
 * Lets drops and masks decide on a whole record that is sent in pieces. There are two such cases:
 *
 * - Its writer pauses. What is there is sent early, and the record stays open in its joiner. When the record is written
 *   again, the patterns see all of it, and only the new part is sent.
 * - It exceeds the size limit. Then the text of a partial match is carried over to the next piece.
 *
 * Text that may belong to a secret, and cannot wait for the rest, is withheld and reported to the ledger.
 */
import { garbledDetail, type Grouping, type Piece, type Redactor } from '../../../server/pipelines/redactor.js';
import type { Labels, RecordOutput } from '../common/source.js';
import { headless, type TextEntry } from './entry.js';

/** The text that comes between a piece and the next. */
export type Joint = '' | '\n';

/** Describes the pause of a writer. */
export interface Pause {
  /** This comes after the last entry, if that continues. */
  readonly joint: Joint;
  /** See `Joiner.mayRegroup`. */
  readonly mayRegroup: boolean;
  /** Says whether a record waits for its rest. */
  mustWait(bytes: Buffer, piece: Piece): boolean;
}

export interface PiecesState {
  /** The size of the text that was sent early. Each record counts with a line feed. */
  readonly sentBytes: number;
  /** The beginning of that text, by which it is recognized. */
  readonly sentHead: Buffer;
  /** What the next record continues: the text of a partial match, which may be empty, a dropped record, or unknown text. */
  readonly carried: Buffer | 'dropped' | 'unknown' | undefined;
}

/** The reason why nothing of an entry is sent. */
type Verdict = 'dropped' | 'unknown' | 'garbled';

const noBytes: Buffer = Buffer.alloc(0);
const lineFeed = Buffer.from('\n');
const sentHeadBytes = 1024;
const carriedBytesMax = 64 * 1024;
export const noPieces: PiecesState = { sentBytes: 0, sentHead: noBytes, carried: undefined };

const details = {
  headless: 'the beginning of the record is not known, so masks and drops cannot decide on its rest',
  partialMatch: 'the record was cut within text that may be the beginning of a secret; that text was masked',
  lateDrop: 'a drop matches a record whose beginning was sent before a pause or the size limit; its rest is left out',
  broken: 'a drop matches a broken record of several lines, which may include other records',
};

export class RecordPieces {
  state = noPieces;
  readonly #labels: Labels;
  /** Without a redactor, this only skips the text that an earlier version of the pipeline sent early. */
  readonly #redactor: Redactor | undefined;

  readonly #carriedBytesMax: number;

  constructor(labels: Labels, redactor: Redactor | undefined, recordBytes: number) {
    // The carried text is in the checkpoint, which shares a batch with the records.
    this.#carriedBytesMax = Math.min(carriedBytesMax, recordBytes >> 1);
    this.#labels = labels;
    this.#redactor = redactor;
  }

  /**
   * Returns the part of an entry that is to be sent, if any.
   * @param joint is set if the record continues in the next entry
   */
  take(entry: TextEntry, joint: Joint | undefined, out: RecordOutput): TextEntry | undefined {
    const verdict = this.#verdict(entry, joint);
    if (verdict === 'dropped' && this.#redactor && this.state.carried !== 'dropped')
      this.#redactor.counts.droppedRecords += 1;
    const from = this.#passSent(entry.text, verdict === 'dropped');
    if (verdict === 'dropped' && from !== undefined && (from > 0 || Buffer.isBuffer(this.state.carried)))
      this.#report(entry, entry.end - entry.start - from, details.lateDrop, out);
    else if (verdict === 'dropped' && entry.problem !== undefined && entry.text.includes(lineFeed))
      this.#report(entry, entry.end - entry.start, details.broken, out);
    const piece = verdict === 'dropped' ? undefined : this.#piece(entry, from, verdict, { joint }, out);
    const known = verdict === 'garbled' ? 'unknown' : verdict;
    const carried = joint === undefined ? undefined : (known ?? this.#toCarry(entry, joint));
    if (carried !== this.state.carried) this.state = { ...this.state, carried };
    return piece;
  }

  /**
   * Sends what is new in the records that a joiner holds.
   * @returns false if it has stopped at an entry that must wait
   */
  takeEarly(
    entries: readonly TextEntry[],
    pause: Pause,
    out: RecordOutput,
    send: (piece: TextEntry, index: number) => void,
  ): boolean {
    const before = this.state;
    const sent: Buffer[] = [];
    let hasStopped = false;
    for (const [index, entry] of entries.entries()) {
      const own = index === entries.length - 1 ? pause.joint : '\n';
      const verdict = this.#verdict(entry, own);
      const from = this.#passSent(entry.text, verdict === 'dropped');
      if (verdict !== 'dropped' && from !== undefined) {
        const { bytes, start } = this.#withCarried(entry, from);
        const groupings = pause.mayRegroup ? groupingsOf(entries.slice(0, index), bytes, own) : [];
        hasStopped = !verdict && pause.mustWait(bytes, { start, joint: own, groupings });
        const piece = hasStopped ? undefined : this.#piece(entry, from, verdict, { joint: own, groupings }, out);
        if (piece) send(piece, index);
      }
      if (hasStopped) break;
      if (verdict === 'dropped' && from) this.#report(entry, entry.end - entry.start - from, details.lateDrop, out);
      if (verdict !== 'dropped' || from !== 0) sent.push(entry.text, lineFeed);
      this.state = { ...this.state, carried: undefined };
    }
    const text = Buffer.concat(sent);
    const sentHead = Buffer.from(text.subarray(0, sentHeadBytes));
    this.state =
      hasStopped && text.length < before.sentBytes ? before : { ...before, sentBytes: text.length, sentHead };
    return !hasStopped;
  }

  #verdict(entry: TextEntry, joint: Joint | undefined): Verdict | undefined {
    const { carried } = this.state;
    if (typeof carried === 'string' && this.#redactor) return carried;
    if (entry.problem === headless) return 'unknown';
    const texts = carried?.length ? [entry.text, this.#withCarried(entry, 0).bytes] : [entry.text];
    if (texts.some((text) => this.#redactor?.isDropped(text))) return 'dropped';
    const isCut = joint === '' || entry.cutBytes > 0;
    return this.#redactor?.cannotDecide(texts.at(-1) as Buffer, isCut) ? 'garbled' : undefined;
  }

  /** Returns the offset at which the new part of the text begins, or undefined if all of it was sent. */
  #passSent(text: Buffer, isDropped: boolean): number | undefined {
    let { sentBytes, sentHead } = this.state;
    if (sentBytes === 0) return 0;
    // A joiner may leave out a line that it had taken for a record before, such as the header of a CSV file.
    for (let length; (length = Math.min(text.length, sentHead.length, sentBytes - 1)) > 0;) {
      if (text.compare(sentHead, 0, length, 0, length) === 0) break;
      if (isDropped) return this.#passJoined(text);
      const lineBytes = sentHead.indexOf(lineFeed) + 1 || sentBytes;
      [sentBytes, sentHead] = [sentBytes - lineBytes, sentHead.subarray(lineBytes)];
    }
    const remainingBytes = Math.max(0, sentBytes - text.length - 1);
    this.state = { ...this.state, sentBytes: remainingBytes, sentHead: sentHead.subarray(text.length + 1) };
    if (sentBytes > text.length) return undefined;
    return sentBytes === 0 || text[sentBytes - 1] === lineFeed[0] ? sentBytes : sentBytes - 1;
  }

  /** Works like `#passSent` for a dropped record, which lines may have joined that were sent as records of their own. */
  #passJoined(text: Buffer): number {
    const sent = this.state.sentHead.subarray(0, this.state.sentBytes - 1);
    const at = text.indexOf(Buffer.concat([lineFeed, sent])) + 1;
    return at && at + (this.#passSent(text.subarray(at), false) ?? text.length - at);
  }

  #piece(
    entry: TextEntry,
    from: number | undefined,
    verdict: Exclude<Verdict, 'dropped'> | undefined,
    { joint, groupings }: Omit<Piece, 'start'>,
    out: RecordOutput,
  ): TextEntry | undefined {
    if (from === undefined) return undefined;
    if (verdict === 'garbled')
      return this.#report(entry, entry.end - entry.start - from + entry.cutBytes, garbledDetail, out);
    if (verdict === 'unknown') {
      // Blanks stand in for the text that was lost.
      const bytes = entry.text.toString('latin1', from).trim().length;
      return this.#report(entry, bytes && bytes + entry.cutBytes, details.headless, out);
    }
    if (this.#redactor === undefined) return entry.withText(entry.text.subarray(from));
    const { bytes, start } = this.#withCarried(entry, from);
    const masked = this.#redactor.mask(bytes, entry.cutBytes > 0, { start, joint, groupings });
    this.#report(entry, masked.withheldBytes, details.partialMatch, out);
    return entry.withText(masked.bytes, entry.cutBytes + masked.cutBytes);
  }

  #withCarried({ text }: TextEntry, from: number): { bytes: Buffer; start: number } {
    const { carried } = this.state;
    if (!Buffer.isBuffer(carried)) return { bytes: text, start: from };
    return { bytes: Buffer.concat([carried, text]), start: carried.length + from };
  }

  #toCarry(entry: TextEntry, joint: Joint): PiecesState['carried'] {
    if (this.#redactor === undefined) return undefined;
    if (entry.cutBytes > 0) return 'unknown';
    const open = this.#redactor.partialMatch(Buffer.concat([this.#withCarried(entry, 0).bytes, Buffer.from(joint)]));
    return open.length > this.#carriedBytesMax ? 'unknown' : Buffer.from(open);
  }

  #report({ offset }: TextEntry, bytes: number, detail: string, out: RecordOutput): undefined {
    if (bytes > 0) out.loss({ labels: this.#labels, cause: 'withheld', bytes, offset, detail });
    return undefined;
  }
}

/** A record may still join those above it, and its last line, while that is unfinished, may still begin a record. */
function groupingsOf(above: readonly TextEntry[], bytes: Buffer, joint: Joint): Grouping[] {
  const lastLine = joint === '' ? bytes.lastIndexOf(lineFeed) + 1 : 0;
  return [
    ...(above.length > 0 ? [{ above: Buffer.concat(above.flatMap(({ text }) => [text, lineFeed])), from: 0 }] : []),
    ...(lastLine > 0 ? [{ above: noBytes, from: lastLine }] : []),
  ];
}
