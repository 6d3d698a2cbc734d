/**
 * Joins the entries into which a line was split. journald splits a service's output at `LineMax`, and where another
 * process writes to the same stream. The journal drivers of Docker and Podman split a container's output.
 *
 * The line processor does the joining, so an open line is a processor's state, and is in the checkpoint.
 */
import { createHash } from 'node:crypto';
import type { LineProcessor } from '../common/line-processor.js';
import type { RecordOutput } from '../common/source.js';
import { messageLineOf } from './entry-writer.js';
import type { EntryOrigin, EntryWriter } from './entry-writer.js';
import { fieldTextOf } from './export-format.js';
import type { JournalEntry } from './export-format.js';

interface Piece {
  /** The pieces of a line have the same key. */
  readonly key: string;
  /** With `pause`, the line may continue, but nothing says that it does. */
  readonly end: 'line' | 'size' | 'pause';
  /** Docker numbers the pieces from 1. */
  readonly ordinal: number | undefined;
  /** Whether the entry would look the same if it were a later piece of a line. */
  readonly mayBeRest: boolean;
}

/** After a gap, the first entry of each stream may be the rest of a line that began in the gap. */
interface Doubt {
  readonly untilMicros: number;
  /** The keys of the streams that have had an entry since. */
  readonly seen: string[];
}

interface OpenLine {
  /** The first piece decides, because only it has the priority that a prefix such as `<3>` gives. */
  readonly isSelected: boolean;
  ordinal: number | undefined;
  /** The origin of the first piece that is not sent yet. */
  origin: EntryOrigin | undefined;
  state: Buffer | undefined;
  readAtMs: number;
  waitMs: number;
}

type SavedOrigin = Omit<EntryOrigin, 'fields'> & { fields: [name: string, value: string, cutBytes: number][] };
type SavedLine = [key: string, isSelected: boolean, ordinal: number | null, state: string, origin: SavedOrigin | null];

interface Saved {
  readonly lines?: SavedLine[];
  readonly doubt?: Doubt;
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
  #doubt: Doubt | undefined;
  /** Undefined after a change. */
  #saved: Buffer | undefined;

  /** @param saved an earlier result of `save` */
  constructor(writer: EntryWriter, selects: (entry: JournalEntry) => boolean, saved?: Buffer) {
    this.#writer = writer;
    this.#selects = selects;
    this.#linesMax = Math.min(linesMax, Math.ceil(writer.limits.recordBytes / lineOverheadBytes));
    const { lines = [], doubt, forgotten } = JSON.parse(saved?.toString() ?? '{}') as Saved;
    this.#forgotten = new Map(forgotten);
    this.#doubt = doubt;
    for (const [key, isSelected, ordinal, state, origin] of lines) {
      const fields = (origin?.fields ?? []).map(([name, text, cutBytes]) => ({
        name,
        value: Buffer.from(text),
        cutBytes,
      }));
      this.#lines.set(key, {
        isSelected,
        ordinal: ordinal ?? undefined,
        origin: origin ? { ...origin, fields } : undefined,
        state: Buffer.from(state, 'base64'),
        readAtMs: performance.now(),
        waitMs: restMs,
      });
    }
  }

  /** Writes the entry if the pipeline selects it, or holds it until the rest of its line comes. */
  take(entry: JournalEntry, receivedMicros: number, out: RecordOutput): void {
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
    const line = open ?? this.#newLine(entry, ordinal);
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
  pass(entry: JournalEntry, out: RecordOutput): void {
    const { key, end, ordinal } = pieceOf(entry, true);
    this.#recall(key);
    this.#saved = undefined;
    this.#lines.delete(key);
    if (end === 'line') return;
    this.#lines.set(key, this.#newLine(entry, ordinal));
    this.#limit(out);
  }

  /** Entries are missing before the one that journald received at this time. See `Doubt`. */
  beginDoubt(receivedMicros: number): void {
    if (!this.#writer.redacts) return;
    this.#doubt = { untilMicros: receivedMicros + restMs * 1000, seen: [] };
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
    if (this.#lines.size + this.#forgotten.size === 0 && this.#doubt === undefined) return undefined;
    if (this.#saved !== undefined) return this.#saved;
    const lines = [...this.#lines].map(([key, { isSelected, ordinal, state, origin }]): SavedLine => {
      const fields: SavedOrigin['fields'] = (origin?.fields ?? []).map((field) => [
        field.name,
        field.value.toString(),
        field.cutBytes,
      ]);
      return [key, isSelected, ordinal ?? null, state?.toString('base64') ?? '', origin ? { ...origin, fields } : null];
    });
    const forgotten = this.#forgotten.size > 0 ? [...this.#forgotten] : undefined;
    return (this.#saved = Buffer.from(JSON.stringify({ ...gonePosition, lines, doubt: this.#doubt, forgotten })));
  }

  #newLine(entry: JournalEntry, ordinal: number | undefined): OpenLine {
    return { isSelected: this.#selects(entry), ordinal, origin: undefined, state: undefined, readAtMs: 0, waitMs: 0 };
  }

  #isDoubted({ key, mayBeRest }: Piece, receivedMicros: number): boolean {
    if (this.#doubt === undefined) return false;
    const { untilMicros, seen } = this.#doubt;
    this.#saved = undefined;
    if (receivedMicros > untilMicros || !this.#writer.redacts) this.#doubt = undefined;
    if (this.#doubt === undefined || !mayBeRest || seen.includes(key)) return false;
    if (seen.length < this.#linesMax) seen.push(key);
    return true;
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
    line.state = processor.state();
    this.#saved = undefined;
    return processor;
  }
}

/** @param joinsPauses whether a line goes on after another process has interrupted it */
function pieceOf(entry: JournalEntry, joinsPauses: boolean): Piece {
  const text = (name: string): string | undefined => fieldTextOf(entry, name);
  const partialId = text('CONTAINER_PARTIAL_ID');
  const container = text('CONTAINER_ID_FULL') ?? text('CONTAINER_ID');
  if (partialId === undefined && container === undefined) {
    const lineBreak = text('_LINE_BREAK');
    const end = lineBreak === 'line-max' ? 'size' : lineBreak === 'pid-change' && joinsPauses ? 'pause' : 'line';
    const stream = text('_STREAM_ID');
    return { key: `${stream} ${text('_PID')}`, end, ordinal: undefined, mayBeRest: stream !== undefined };
  }
  // Podman and early versions of Docker only mark the pieces before the last. The priority tells stdout from stderr.
  const last = text('CONTAINER_PARTIAL_LAST');
  const goesOn = last === undefined ? text('CONTAINER_PARTIAL_MESSAGE') === 'true' : last !== 'true';
  const ordinal = Number(text('CONTAINER_PARTIAL_ORDINAL')) || undefined;
  const mayBeRest = ordinal === undefined && text('_COMM') !== 'dockerd';
  return { key: `${container} ${partialId ?? text('PRIORITY')}`, end: goesOn ? 'size' : 'line', ordinal, mayBeRest };
}

const digestOf = (key: string): string => createHash('sha256').update(key).digest('base64url').slice(0, 8);

function withoutPieceFields(origin: EntryOrigin): EntryOrigin {
  const fields = origin.fields.filter(({ name }) => name !== '_LINE_BREAK' && !name.startsWith('CONTAINER_PARTIAL_'));
  return { ...origin, fields };
}

function bytesOf({ state, origin }: OpenLine): number {
  return (origin?.fields ?? []).reduce((sum, { name, value }) => sum + name.length + value.length, state?.length ?? 0);
}
