/** A log file with numbered lines that is written, rotated and destroyed, and knows which of its lines may be missing. */
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import type { SeededRandom } from '../support/random.js';

/** By logrotate's names. With `late` the writer adds lines to the renamed file before it opens the new one. */
export const rotations = [
  'create',
  'nocreate',
  'late',
  'dateext',
  'compress',
  'delaycompress',
  'copytruncate',
  'copytruncate compress',
] as const;

/** Lines `[first, end)`. */
interface Range {
  readonly first: number;
  readonly end: number;
}

interface Rotated {
  name: string;
  readonly end: number;
}

export class NumberedLog {
  readonly path: string;
  readonly rotation: (typeof rotations)[number];
  /** The number of lines that were written, and the number behind the last that is stored. */
  written = 0;
  stored = 0;
  /** Lines that were skipped. Each range lies in a file that was destroyed. */
  readonly gaps: Range[] = [];
  readonly destroyed: Range[] = [];
  /** What was done to the file and when, for the message of a failure. */
  readonly history: string[] = [];
  readonly #name: string;
  readonly #isMultiline: boolean;
  /** Newest first. */
  readonly #rotated: Rotated[] = [];
  #firstOfFile = 0;
  #rotationCount = 0;

  constructor(file: string, rotation: NumberedLog['rotation'], isMultiline: boolean) {
    this.path = file;
    this.rotation = rotation;
    this.#name = path.basename(file);
    this.#isMultiline = isMultiline;
  }

  /** In a multiline file a record has three lines. */
  line(number: number): string {
    const indent = this.#isMultiline && number % 3 !== 0 ? '\t' : '';
    return `${indent}${number} ${this.#name} ${'é.'.repeat((number * 7) % 53)}`;
  }

  bytesOf({ first, end }: Range): number {
    return Buffer.byteLength(this.#text(first, end));
  }

  write(records: number, file = this.path): void {
    const first = this.written;
    this.written += this.#isMultiline ? 3 * records : records;
    fs.appendFileSync(file, this.#text(first, this.written));
  }

  rotate(random: SeededRandom): void {
    if (this.written === this.#firstOfFile) this.write(1);
    this.history.push(`rotated at ${this.written} (${this.stored} stored)`);
    this.#rotationCount += 1;
    // The oldest go once they are stored, so that their inodes are used again.
    while (this.#rotated.length > 2 && this.#rotated.at(-1)!.end < this.stored) fs.rmSync(this.#rotated.pop()!.name);
    const { rotation } = this;
    if (rotation === 'delaycompress' && this.#rotated[0] !== undefined) compress(this.#rotated[0]);
    if (rotation !== 'dateext') this.#shift();
    const name = rotation === 'dateext' ? `${this.path}-${dateOf(this.#rotationCount)}` : `${this.path}.1`;
    if (rotation.startsWith('copytruncate')) {
      fs.copyFileSync(this.path, name);
      fs.truncateSync(this.path);
    } else {
      fs.renameSync(this.path, name);
      if (rotation !== 'nocreate') fs.writeFileSync(this.path, '');
    }
    if (rotation === 'late') this.write(random.between(1, 20), name);
    const rotated = { name, end: this.written };
    this.#rotated.unshift(rotated);
    this.#firstOfFile = this.written;
    if (/\bcompress$/.test(rotation)) compress(rotated);
  }

  /** Only a file of which a line is stored: nobody can account for a file that came and went unseen. */
  destroy(how: 'truncate' | 'delete', random: SeededRandom): void {
    if (this.stored <= this.#firstOfFile) return;
    this.write(random.between(1, 50));
    if (how === 'truncate') fs.truncateSync(this.path);
    else fs.rmSync(this.path);
    this.history.push(`${how} at ${this.written} (${this.stored} stored)`);
    this.destroyed.push({ first: this.#firstOfFile, end: this.written });
    this.#firstOfFile = this.written;
  }

  /** Takes the next stored record. Answers what is wrong, if it is repeated, changed or split, or follows a needless gap. */
  check(record: string): string | undefined {
    const first = Number.parseInt(record);
    const end = first + record.split('\n').length;
    const fault = this.#faultOf(record, { first, end });
    const message = fault && `${JSON.stringify(record.slice(0, 200))} ${fault}: ${this.describe()}`;
    if (first > this.stored) this.gaps.push({ first: this.stored, end: first });
    this.stored = end;
    return message;
  }

  describe(): string {
    return `${this.#name} (${this.rotation}; ${this.stored} of ${this.written} lines stored; ${this.history.slice(-12).join(', ')})`;
  }

  #faultOf(record: string, { first, end }: Range): string | undefined {
    if (first < this.stored) return 'is repeated or out of order';
    if (`${record}\n` !== this.#text(first, end)) return 'was never written';
    if (this.#isMultiline && (first % 3 !== 0 || end - first > 3)) return 'is not one record';
    const destroyed = this.destroyed.find((range) => range.first <= this.stored && this.stored < range.end);
    return first > (destroyed?.end ?? this.stored) ? 'follows a gap' : undefined;
  }

  #text(first: number, end: number): string {
    return Array.from({ length: end - first }, (_, index) => `${this.line(first + index)}\n`).join('');
  }

  #shift(): void {
    for (const rotated of this.#rotated.toReversed()) {
      const name = rotated.name.replace(/\d+(?=(\.gz)?$)/, (number) => String(Number(number) + 1));
      fs.renameSync(rotated.name, name);
      rotated.name = name;
    }
  }
}

const dateOf = (days: number): string =>
  new Date(Date.UTC(2024, 0, days)).toISOString().slice(0, 10).replaceAll('-', '');

/** As logrotate does it: the new file gets the time of the old one. */
function compress(rotated: Rotated): void {
  const { atimeMs, mtimeMs } = fs.statSync(rotated.name);
  fs.writeFileSync(`${rotated.name}.gz`, gzipSync(fs.readFileSync(rotated.name)));
  fs.utimesSync(`${rotated.name}.gz`, atimeMs / 1000, mtimeMs / 1000);
  fs.rmSync(rotated.name);
  rotated.name += '.gz';
}
