/**
 * The ledger's entries that its topic does not have yet, in memory and in the file `ledger.jsonl`. A line of the file
 * is an entry, or `{"overflow":[...]}`, of which the last one counts. Lines are appended; the file is replaced when
 * most of it has been sent.
 */
import { groupCommit } from '../../../lib/async/group-commit.js';
import { messageOf } from '../../../lib/base/errors.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { Problem } from '../../../lib/base/problem.js';
import type { StateFiles } from '../common/state-files.js';

export interface SpooledEntry {
  readonly id: string;
  readonly cause: string;
  /** The entry as JSON. */
  readonly line: string;
}

/** The sum of the entries of one cause and topic that did not fit into the spool. */
export interface Overflow {
  readonly cause: string;
  readonly topic: string | undefined;
  /** The time of the first loss. */
  readonly time: string;
  count: number;
  bytes: number;
}

const fileName = 'ledger.jsonl';
const sentBytesMax = 64 * 1024;

export class Spool {
  readonly entries: SpooledEntry[] = [];
  /** The size of the lines of `entries`. */
  bytes = 0;
  readonly problem: Problem;
  readonly #files: StateFiles;
  #overflow: Overflow[] = [];
  #hasOverflowChanged = false;
  #unwritten: string[] = [];
  #fileBytes = 0;
  /** The file is missing, or may end inside a line. */
  #mustReplace = true;

  constructor(files: StateFiles, logger: Logger) {
    this.#files = files;
    this.problem = new Problem(logger, {
      begins: 'the spool of the loss ledger cannot be used',
      ends: 'the spool of the loss ledger is written again',
    });
  }

  async load(): Promise<void> {
    const text = await this.#files.read(fileName).catch((error: unknown) => this.#failed(error));
    this.#fileBytes = text?.length ?? 0;
    for (const line of text?.split('\n') ?? []) {
      const { id, cause, overflow } = parseLine(line);
      if (Array.isArray(overflow)) this.#overflow = overflow.filter(isOverflow);
      else if (typeof id === 'string' && typeof cause === 'string') this.add({ id, cause, line });
    }
  }

  add(entry: SpooledEntry): void {
    this.entries.push(entry);
    this.bytes += Buffer.byteLength(entry.line);
    this.#unwritten.push(entry.line);
  }

  addOverflow(more: Overflow): void {
    this.#hasOverflowChanged = true;
    const sum = this.#overflow.find(({ cause, topic }) => cause === more.cause && topic === more.topic);
    if (sum === undefined) return void this.#overflow.push(more);
    sum.count += more.count;
    sum.bytes += more.bytes;
  }

  takeOverflow(): Overflow[] {
    this.#hasOverflowChanged ||= this.#overflow.length > 0;
    return this.#overflow.splice(0);
  }

  /** Drops the entries up to and including `id`, if it is present, and returns their number. */
  dropThrough(id: string | undefined): number {
    const dropped = this.entries.splice(0, this.entries.findIndex((entry) => entry.id === id) + 1);
    for (const { line } of dropped) this.bytes -= Buffer.byteLength(line);
    return dropped.length;
  }

  /** Returns whether all entries added so far are on the disk. */
  readonly save = groupCommit(async (): Promise<boolean> => {
    const mustReplace = this.#mustReplace || this.#fileBytes > 2 * this.bytes + sentBytesMax;
    const lines = mustReplace ? this.entries.map(({ line }) => line) : this.#unwritten;
    if (mustReplace ? this.#overflow.length > 0 : this.#hasOverflowChanged)
      lines.push(JSON.stringify({ overflow: this.#overflow }));
    this.#unwritten = [];
    this.#hasOverflowChanged = false;
    const text = lines.map((line) => `${line}\n`).join('');
    this.#fileBytes = (mustReplace ? 0 : this.#fileBytes) + Buffer.byteLength(text);
    try {
      this.#mustReplace = false;
      if (mustReplace) await this.#files.replace(fileName, text);
      else if (text !== '') await this.#files.append(fileName, text);
      this.problem.clear();
      return true;
    } catch (error) {
      this.#failed(error);
      return false;
    }
  });

  /** Compacts the file to the unsent entries. */
  async close(): Promise<void> {
    if (this.#fileBytes === 0 && this.entries.length === 0) return;
    this.#mustReplace = true;
    await this.save();
  }

  #failed(error: unknown): undefined {
    this.#mustReplace = true;
    this.problem.set(
      `${messageOf(error)}. Entries wait in memory: check the free space and permissions of the state directory`,
    );
  }
}

/** A line that a crash has torn was never relied on. */
function parseLine(line: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(line) as object) };
  } catch {
    return {};
  }
}

function isOverflow(value: unknown): value is Overflow {
  const { cause, time, count, bytes } = { ...(value as object) } as Record<string, unknown>;
  return typeof cause === 'string' && typeof time === 'string' && Number.isFinite(count) && Number.isFinite(bytes);
}
