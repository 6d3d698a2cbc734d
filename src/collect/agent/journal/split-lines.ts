/**
 * Joins the entries into which a line was split. journald splits a service's output at `LineMax`, and where another
 * process writes to the same stream. The journal drivers of Docker and Podman split a container's output.
 *
 * The line processor does the joining, so an open line is a processor's state, and is in the checkpoint.
 */
import { createHash } from 'node:crypto';
import type { LineProcessor } from '../common/line-processor.js';
import type { RecordOutput } from '../common/source.js';
import { decryptState, encryptState } from '../processing/state-cipher.js';
import { messageLineOf, type EntryOrigin, type EntryWriter } from './entry-writer.js';
import { fieldTextOf, type JournalEntry } from './export-format.js';

interface Piece {
  /** The pieces of a line have the same key. */
  readonly key: string;
  /** With `pause`, the line may continue, but nothing says that it does. */
  readonly end: 'line' | 'size' | 'pause';
  /** Docker numbers the pieces from 1. */
  readonly ordinal: number | undefined;
  /** Whether the entry would look the same if it were a later piece of a line. */
  readonly mayBeRest: boolean;
  /** journald has one rate limit for all streams of a unit. */
  readonly unit: string | undefined;
}

/** After a gap, the first entry of each stream may be the rest of a line that began in the gap. */
interface Doubt {
  readonly untilMicros: number;
  /** If this is set, only entries of this unit are missing. */
  readonly unit?: string | undefined;
  /** The keys of the streams that have had an entry since. */
  readonly seen: string[];
}

interface OpenLine {
  /** The first piece decides, because only it has the priority that a prefix such as `<3>` gives. */
  readonly isSelected: boolean;
  readonly unit: string | undefined;
  ordinal: number | undefined;
  /** The origin of the first piece that is not sent yet. */
  origin: EntryOrigin | undefined;
  state: Buffer | undefined;
  readAtMs: number;
  waitMs: number;
}

type SavedField = [name: string, value: string, cutBytes: number];
/** If the server masks the topic, the fields are in `encrypted`. */
type SavedOrigin = Omit<EntryOrigin, 'fields'> & { fields: SavedField[]; encrypted?: string | undefined };
type SavedLine = [
  key: string,
  isSelected: boolean,
  ordinal: number | null,
  state: string,
  origin: SavedOrigin | null,
  unit?: string | null,
];

interface Saved {
  readonly lines?: SavedLine[];
  readonly doubts?: Doubt[];
  readonly forgotten?: [digest: string, seconds: number][];
}

/** This equals the wait for the last line of a file. */
const restMs = 10_000;
const linesMax = 1000;
/** The checkpoint needs about this much for a line without text. */
const lineOverheadBytes = 512;
/** The name of a forgotten line takes a twentieth of that, so more of them are kept. */
const forgottenPerLine = 4;
/** A line that was forgotten this long ago most likely has no writer any more. */
const abandonedSeconds = 300;
/** journald writes this message when a unit that has exceeded its rate limit may log again. */
const suppressionNotice = /^Suppressed \d+ messages from (?:.*\/)?(\S+)$/;
/** The entries that match one of these are the pieces before the last of a line. */
export const openPieceMatches = ['_LINE_BREAK=line-max', '_LINE_BREAK=pid-change', 'CONTAINER_PARTIAL_MESSAGE=true'];
/** Earlier releases take every entry of the checkpoint for a position, and leave one with these fields alone. */
const gonePosition = { done: 0, last: 0, files: {}, isGone: true };

export class SplitLines {
  readonly #writer: EntryWriter;
  readonly #selects: (entry: JournalEntry) => boolean;
  /** The line that has waited longest comes first. */
  readonly #lines = new Map<string, OpenLine>();
  readonly #linesMax: number;
  /** The lines that gave way, by the digest of their key, with the journal's time then. Their rests are withheld. */
  readonly #forgotten: Map<string, number>;
  #receivedMicros = 0;
  #isTopicMasked = false;
  #doubts: Doubt[];
  /** Undefined after a change. */
  #saved: Buffer | undefined;

  /** @param saved an earlier result of `save` */
  constructor(writer: EntryWriter, selects: (entry: JournalEntry) => boolean, saved?: Buffer) {
    this.#writer = writer;
    this.#selects = selects;
    this.#linesMax = Math.min(linesMax, Math.ceil(writer.limits.recordBytes / lineOverheadBytes));
    const { lines = [], doubts = [], forgotten } = JSON.parse(saved?.toString() ?? '{}') as Saved;
    this.#forgotten = new Map(forgotten);
    this.#doubts = doubts;
    for (const [key, isSelected, ordinal, state, origin, unit] of lines) {
      this.#lines.set(key, {
        isSelected,
        unit: unit ?? undefined,
        ordinal: ordinal ?? undefined,
        origin: origin ? this.#restoredOrigin(origin) : undefined,
        state: Buffer.from(state, 'base64'),
        readAtMs: performance.now(),
        waitMs: restMs,
      });
    }
  }

  /** Writes the entry if the pipeline selects it, or holds it until the rest of its line comes. */
  take(entry: JournalEntry, receivedMicros: number, out: RecordOutput): void {
    this.#noteSuppression(entry, receivedMicros, out);
    const piece = pieceOf(entry, this.#writer.redacts);
    const { key, end, ordinal } = piece;
    const open = this.#lines.get(key);
    this.#receivedMicros = receivedMicros;
    const wasForgotten = this.#recall(key);
    const isRest = this.#isDoubted(piece, receivedMicros) || wasForgotten || open !== undefined || (ordinal ?? 1) > 1;
    if (!isRest && end === 'line') {
      if (this.#selects(entry)) this.#writer.write(entry, receivedMicros, out);
      return;
    }
    const line = open ?? this.#newLine(entry, piece);
    // journald drops the entries of a service that exceeds its rate limit.
    if (open?.ordinal !== undefined && ordinal !== open.ordinal + 1) this.#cutOff(open, out);
    Object.assign(line, { ordinal, readAtMs: performance.now(), waitMs: restMs });
    if (line.isSelected) {
      const origin = line.origin ?? this.#writer.originOf(entry, receivedMicros);
      line.origin = open === undefined ? origin : withoutPieceFields(origin);
      this.#process(line, out, (processor, own) => {
        processor.push(messageLineOf(entry, origin), own, { isRest, isUnfinished: end !== 'line' });
        if (end === 'line') processor.flush(own, true);
      });
      if (end === 'pause') this.#pause(line, out);
    }
    this.#saved = undefined;
    this.#lines.delete(key);
    if (end === 'line') return;
    this.#lines.set(key, line);
    this.#limit(out);
  }

  /** Notes an entry from before the start. If its line goes on, the rest is withheld. */
  pass(entry: JournalEntry, receivedMicros: number, out: RecordOutput): void {
    this.#noteSuppression(entry, receivedMicros, out);
    const piece = pieceOf(entry, true);
    const { key, end, ordinal } = piece;
    this.#isDoubted(piece, receivedMicros);
    this.#recall(key);
    this.#saved = undefined;
    this.#lines.delete(key);
    // A numbered piece shows by itself that it is a rest.
    if (end === 'line' || ordinal !== undefined) return;
    this.#lines.set(key, this.#newLine(entry, piece));
    this.#limit(out);
  }

  /** Entries are missing before the one that journald received at this time. See `Doubt`. */
  beginDoubt(receivedMicros: number, unit?: string): void {
    if (!this.#writer.redacts) return;
    const others = this.#doubts.filter((doubt) => doubt.unit !== unit);
    this.#doubts = [...others, { untilMicros: receivedMicros + restMs * 1000, unit, seen: [] }];
    this.#saved = undefined;
  }

  /**
   * Writes the lines whose rest is overdue. Must be called only when the journal is read to its end.
   * @param isEnd whether no more entries will be read
   */
  flush(out: RecordOutput, isEnd: boolean): void {
    for (const line of this.#lines.values()) {
      if (line.origin === undefined) continue;
      if (isEnd) this.#cutOff(line, out);
      else if (performance.now() - line.readAtMs >= line.waitMs) this.#pause(line, out);
    }
  }

  /** Entries are lost, and any open line may have had a piece among them. */
  skip(out: RecordOutput): void {
    for (const line of this.#lines.values()) this.#cutOff(line, out);
  }

  save(): Buffer | undefined {
    if (this.#lines.size + this.#forgotten.size + this.#doubts.length === 0) return undefined;
    if (this.#saved !== undefined) return this.#saved;
    const lines = [...this.#lines].map(([key, { isSelected, ordinal, state, origin, unit }]): SavedLine => {
      const saved = origin ? this.#savedOrigin(origin) : null;
      return [key, isSelected, ordinal ?? null, state?.toString('base64') ?? '', saved, unit ?? null];
    });
    const forgotten = this.#forgotten.size > 0 ? [...this.#forgotten] : undefined;
    return (this.#saved = Buffer.from(JSON.stringify({ ...gonePosition, lines, doubts: this.#doubts, forgotten })));
  }

  #savedOrigin(origin: EntryOrigin): SavedOrigin {
    const fields = origin.fields.map(({ name, value, cutBytes }): SavedField => [name, value.toString(), cutBytes]);
    const key = this.#writer.stateKey;
    if (!this.#isTopicMasked || key === undefined) return { ...origin, fields };
    const encrypted = encryptState(Buffer.from(JSON.stringify(fields)), Buffer.alloc(0), key);
    return { ...origin, fields: [], encrypted: encrypted.toString('base64') };
  }

  #restoredOrigin({ encrypted, ...origin }: SavedOrigin): EntryOrigin {
    let { fields } = origin;
    if (encrypted !== undefined) {
      this.#isTopicMasked = true;
      try {
        const text = decryptState(Buffer.from(encrypted, 'base64'), this.#writer.stateKey).toString();
        fields = JSON.parse(text) as SavedField[];
      } catch {
        // The line's text is lost with the same key, and its processor reports that.
      }
    }
    return {
      ...origin,
      fields: fields.map(([name, text, cutBytes]) => ({ name, value: Buffer.from(text), cutBytes })),
    };
  }

  #newLine(entry: JournalEntry, { ordinal, unit }: Piece): OpenLine {
    return {
      isSelected: this.#selects(entry),
      unit,
      ordinal,
      origin: undefined,
      state: undefined,
      readAtMs: 0,
      waitMs: 0,
    };
  }

  /** Only journald can set `_TRANSPORT`, so no other program can make the lines of a unit be withheld. */
  #noteSuppression(entry: JournalEntry, receivedMicros: number, out: RecordOutput): void {
    if (fieldTextOf(entry, '_TRANSPORT') !== 'driver') return;
    const unit = suppressionNotice.exec(fieldTextOf(entry, 'MESSAGE') ?? '')?.[1];
    if (unit === undefined) return;
    // The next piece of a numbered line shows whether one is missing.
    for (const line of this.#lines.values())
      if (line.unit === unit && line.ordinal === undefined) this.#cutOff(line, out);
    this.beginDoubt(receivedMicros, unit);
  }

  /** Also notes that the piece's stream has had an entry. */
  #isDoubted({ key, mayBeRest, unit }: Piece, receivedMicros: number): boolean {
    if (this.#doubts.length === 0) return false;
    this.#saved = undefined;
    this.#doubts = this.#doubts.filter(({ untilMicros }) => receivedMicros <= untilMicros && this.#writer.redacts);
    const doubts = this.#doubts.filter(
      (doubt) => mayBeRest && (doubt.unit ?? unit) === unit && !doubt.seen.includes(key),
    );
    for (const { seen } of doubts) if (seen.length < this.#linesMax) seen.push(key);
    return doubts.length > 0;
  }

  #pause(line: OpenLine, out: RecordOutput): void {
    const silentMs = performance.now() - line.readAtMs;
    const { flushAfterMs } = this.#process(line, out, (processor, own) => processor.flush(own, false, silentMs));
    if (flushAfterMs === undefined) line.origin = undefined;
    else line.waitMs = flushAfterMs;
  }

  /** Writes what the line has. With masks or drops, its rest is withheld. */
  #cutOff(line: OpenLine, out: RecordOutput): void {
    if (!line.isSelected) return;
    this.#process(line, out, (processor, own) =>
      this.#writer.redacts ? processor.skip(own, true) : processor.flush(own, true),
    );
    line.origin = undefined;
  }

  /** The checkpoint must fit into a batch, so the lines that have waited longest give way. */
  #limit(out: RecordOutput): void {
    let excessBytes = -1.5 * this.#writer.limits.recordBytes;
    for (const line of this.#lines.values()) excessBytes += bytesOf(line);
    for (const [key, line] of this.#lines) {
      const isSurplus = this.#lines.size > this.#linesMax;
      if (excessBytes <= 0 && !isSurplus) return;
      excessBytes -= bytesOf(line);
      this.#cutOff(line, out);
      if (isSurplus) this.#forget(key, line);
      else excessBytes += bytesOf(line);
    }
  }

  #forget(key: string, { ordinal }: OpenLine): void {
    this.#lines.delete(key);
    // A numbered piece shows by itself that it is a rest.
    if (!this.#writer.redacts || ordinal !== undefined) return;
    const seconds = Math.floor(this.#receivedMicros / 1e6);
    this.#forgotten.set(digestOf(key), seconds);
    for (const [digest, since] of this.#forgotten) {
      if (this.#forgotten.size <= forgottenPerLine * this.#linesMax) return;
      this.#forgotten.delete(digest);
      // Now any stream may be the one whose line is open.
      if (seconds - since < abandonedSeconds) this.beginDoubt(this.#receivedMicros);
    }
  }

  /** Whether a line with this key was forgotten. The caller takes it over. */
  #recall(key: string): boolean {
    if (this.#forgotten.size === 0 || !this.#forgotten.delete(digestOf(key))) return false;
    this.#saved = undefined;
    return true;
  }

  #process(
    line: OpenLine,
    out: RecordOutput,
    action: (processor: LineProcessor, out: RecordOutput) => void,
  ): LineProcessor {
    const { processor, joined } = this.#writer.open(line.origin, line.state, out);
    action(processor, joined);
    this.#isTopicMasked = out.isTopicMasked === true;
    line.state = processor.state(this.#isTopicMasked);
    this.#saved = undefined;
    return processor;
  }
}

/** @param joinsPauses whether a line goes on after another process has interrupted it */
function pieceOf(entry: JournalEntry, joinsPauses: boolean): Piece {
  const text = (name: string): string | undefined => fieldTextOf(entry, name);
  const unit = text('_SYSTEMD_UNIT');
  const partialId = text('CONTAINER_PARTIAL_ID');
  const container = text('CONTAINER_ID_FULL') ?? text('CONTAINER_ID');
  if (partialId === undefined && container === undefined) {
    const lineBreak = text('_LINE_BREAK');
    const end = lineBreak === 'line-max' ? 'size' : lineBreak === 'pid-change' && joinsPauses ? 'pause' : 'line';
    const stream = text('_STREAM_ID');
    return { key: `${stream} ${text('_PID')}`, end, ordinal: undefined, mayBeRest: stream !== undefined, unit };
  }
  // Podman and early versions of Docker only mark the pieces before the last. The priority tells stdout from stderr.
  const last = text('CONTAINER_PARTIAL_LAST');
  const goesOn = last === undefined ? text('CONTAINER_PARTIAL_MESSAGE') === 'true' : last !== 'true';
  const ordinal = Number(text('CONTAINER_PARTIAL_ORDINAL')) || undefined;
  const mayBeRest = ordinal === undefined && text('_COMM') !== 'dockerd';
  return {
    key: `${container} ${partialId ?? text('PRIORITY')}`,
    end: goesOn ? 'size' : 'line',
    ordinal,
    mayBeRest,
    unit,
  };
}

const digestOf = (key: string): string => createHash('sha256').update(key).digest('base64url').slice(0, 8);

function withoutPieceFields(origin: EntryOrigin): EntryOrigin {
  const fields = origin.fields.filter(({ name }) => name !== '_LINE_BREAK' && !name.startsWith('CONTAINER_PARTIAL_'));
  return { ...origin, fields };
}

function bytesOf({ state, origin }: OpenLine): number {
  return (origin?.fields ?? []).reduce((sum, { name, value }) => sum + name.length + value.length, state?.length ?? 0);
}
