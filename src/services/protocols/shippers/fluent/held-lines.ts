/**
 * Keeps the first parts of Docker's long lines between writes, because masks must see the whole line, and Docker sends a part
 * only when the one before is acknowledged. A line whose rest does not come is stored as it is.
 */
import { BackgroundJobs } from '../../../../lib/async/background-jobs.js';
import { partIdsOf, partIdsOfJson, type OpenLine } from './line-parts.js';
import type { Clock, Timer } from '../../../../lib/base/ports/clock.js';
import type { Messages } from './message-reader.js';
import type { PartFiles } from './part-files.js';

export interface HeldLine extends OpenLine {
  /** Its last part came on this connection. */
  readonly source: object;
  readonly untilMs: number;
  /** A line has a file once a part of it is acknowledged. */
  readonly file: string | undefined;
}

export interface HeldLinesParts {
  readonly clock: Clock;
  readonly files: PartFiles;
  /** Stores an unfinished line. It resolves with false if the listener has stopped before that, and never rejects. */
  readonly store: (messages: Uint8Array, hasFile: boolean) => Promise<boolean>;
}

const holdMs = 5000;
const linesMax = 4096;
const heldBytesMax = 32 * 2 ** 20;
const compressedKey = Buffer.from('compressed');

export class HeldLines {
  readonly #parts: HeldLinesParts;
  readonly #lines = new Map<string, { readonly line: HeldLine; readonly timer: Timer }>();
  readonly #storing = new BackgroundJobs();
  #bytes = 0;

  constructor(parts: HeldLinesParts) {
    this.#parts = parts;
  }

  /** Begins to store the lines that were held when an earlier process ended. */
  async recover(): Promise<void> {
    for (const line of await this.#parts.files.load()) this.#store(line);
  }

  /**
   * Removes and returns the lines that the body may continue, up to `bytesMax`. The ids in a compressed body are not known, so it
   * gets the lines of its connection.
   */
  takeFor({ bytes: body, isJson }: Messages, source: object, bytesMax: number): HeldLine[] {
    if (this.#lines.size === 0) return [];
    const ids = new Set(isJson ? partIdsOfJson(body) : partIdsOf(body));
    if (body.includes(compressedKey)) for (const [id, { line }] of this.#lines) if (line.source === source) ids.add(id);
    let bytes = 0;
    return [...ids].flatMap((id) => {
      bytes += this.#lines.get(id)?.line.messages.length ?? 0;
      return (bytes <= bytesMax ? this.#remove(id) : undefined) ?? [];
    });
  }

  /**
   * Holds the lines that a write has left open, in place of those that were taken for it. Once it resolves, their parts may be
   * acknowledged.
   */
  async replace(
    taken: readonly HeldLine[],
    open: readonly OpenLine[],
    source: object,
    needsFiles: boolean,
  ): Promise<void> {
    const { clock, files } = this.#parts;
    const earlier = new Map(taken.map((line) => [line.id, line]));
    const hold = async ({ id, messages, maskedCopy }: OpenLine): Promise<void> => {
      const before = earlier.get(id);
      const needsFile = needsFiles || before?.file !== undefined;
      if (before?.messages.length === messages.length && needsFile === (before.file !== undefined)) {
        earlier.delete(id);
        return this.#add(before);
      }
      const file = needsFile ? await files.save(maskedCopy ?? messages) : undefined;
      if (needsFile && file === undefined) this.#store({ messages, file });
      else this.#add({ id, messages, source, file, untilMs: clock.monotonicMs() + holdMs });
    };
    await Promise.all(open.map(hold));
    for (const id of this.#lines.keys()) {
      if (this.#lines.size <= linesMax && this.#bytes <= heldBytesMax) break;
      this.#giveUp(id);
    }
    // This also keeps senders from adding to the lines that wait while the cluster takes no writes.
    if (open.length > 0) await this.#storing.settled();
    await Promise.all([...earlier.values()].map(({ file }) => files.remove(file)));
  }

  /** Stores all lines as they are. */
  async flush(): Promise<void> {
    for (const id of this.#lines.keys()) this.#giveUp(id);
    await this.#storing.settled();
  }

  #add(line: HeldLine): void {
    const { clock } = this.#parts;
    this.#giveUp(line.id);
    const timer = clock.setTimer(Math.max(0, line.untilMs - clock.monotonicMs()), () => this.#giveUp(line.id));
    this.#lines.set(line.id, { line, timer });
    this.#bytes += line.messages.length;
  }

  #giveUp(id: string): void {
    const line = this.#remove(id);
    if (line !== undefined) this.#store(line);
  }

  #store({ messages, file }: Pick<HeldLine, 'messages' | 'file'>): void {
    const { store, files } = this.#parts;
    const storing = store(messages, file !== undefined).then((isDone) => files.remove(isDone ? file : undefined));
    void this.#storing.track(storing);
  }

  #remove(id: string): HeldLine | undefined {
    const held = this.#lines.get(id);
    if (held === undefined) return undefined;
    held.timer.cancel();
    this.#lines.delete(id);
    this.#bytes -= held.line.messages.length;
    return held.line;
  }
}
