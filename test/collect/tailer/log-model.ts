/** A program that writes a log, and the ways in which its files are rotated. It knows every line that it wrote. */
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import type { SeededRandom } from '../../integration/support/random.js';

export const rotations = ['rename', 'copytruncate', 'symlink'] as const;

const namePairs = [
  ['a.log', 'b.log'],
  ['app.log', 'app-2.log'],
  ['app.log', 'app.error.log'],
  ['[a] (1)+.log', '-ü*$.log'],
];

/** Two logs whose names look alike, or are odd. */
export const namesOf = (seed: number): string[] => namePairs[seed % namePairs.length]!;

export class ModelLog {
  readonly path: string;
  readonly written: string[] = [];
  readonly #random: SeededRandom;
  readonly #rotation: (typeof rotations)[number];
  /** The same at the start of every file. */
  readonly #header: string[];
  #descriptor = -1;
  /** The rest of a line that is half written. */
  #rest = '';
  #rotated = 0;
  #needsHeader = true;

  constructor(directory: string, name: string, random: SeededRandom) {
    this.path = path.join(directory, name);
    this.#random = random;
    this.#rotation = random.pick(rotations);
    this.#header = random.pick([[], [], [`${name} header`], [`${name} ${'h'.repeat(5000)}`]]);
  }

  get description(): string {
    return `${this.#rotation} with a header of ${this.#header.join('').length} bytes`;
  }

  write(): void {
    if (this.#descriptor < 0) this.#open();
    const name = path.basename(this.path);
    const lines = this.#needsHeader ? [...this.#header] : [];
    this.#needsHeader = false;
    for (let count = this.#random.between(1, 6); count > 0; count -= 1)
      lines.push(`${name} ${this.written.length + lines.length} ${'x'.repeat(this.#random.pick([0, 9, 70, 3000]))}`);
    this.written.push(...lines);
    const text = `${this.#rest}${lines.join('\n')}\n`;
    const cut = text.length - this.#random.pick([0, 0, 1, 4]);
    fs.writeSync(this.#descriptor, text.slice(0, cut));
    this.#rest = text.slice(cut);
  }

  /** The tailer may look at each `yield`. */
  *rotate(): Generator<string> {
    if (this.#descriptor < 0 || this.#needsHeader) return;
    for (let age = this.#rotated; age > 0; age -= 1) {
      for (const suffix of ['', '.gz'])
        if (fs.existsSync(`${this.path}.${age}${suffix}`))
          fs.renameSync(`${this.path}.${age}${suffix}`, `${this.path}.${age + 1}${suffix}`);
      if (age === 1) yield 'shifted';
    }
    this.#rotated += 1;
    yield* this.#rotation === 'copytruncate' ? this.#copyAndTruncate() : this.#rename();
  }

  *compress(): Generator<string> {
    const plain = `${this.path}.${this.#random.between(1, 2)}`;
    if (!fs.existsSync(plain)) return;
    const archive = gzipSync(fs.readFileSync(plain));
    const { atime, mtimeMs } = fs.statSync(plain);
    fs.writeFileSync(`${plain}.gz`, archive.subarray(0, archive.length >> 1));
    yield 'half compressed';
    fs.writeFileSync(`${plain}.gz`, archive);
    fs.utimesSync(`${plain}.gz`, atime, mtimeMs / 1000);
    fs.unlinkSync(plain);
  }

  close(): void {
    this.#endLine();
    if (this.#descriptor >= 0) fs.closeSync(this.#descriptor);
    this.#descriptor = -1;
  }

  *#copyAndTruncate(): Generator<string> {
    this.#endLine();
    const content = fs.readFileSync(this.path);
    const half = this.#random.below(content.length);
    fs.writeFileSync(`${this.path}.1`, content.subarray(0, half));
    yield 'half copied';
    fs.appendFileSync(`${this.path}.1`, content.subarray(half));
    yield 'copied';
    fs.truncateSync(this.path);
    this.#needsHeader = true;
  }

  *#rename(): Generator<string> {
    fs.renameSync(fs.realpathSync(this.path), `${this.path}.1`);
    yield 'renamed';
    if (this.#rotation === 'rename' && this.#random.below(2) === 0) fs.writeFileSync(this.path, '');
    yield 'perhaps created';
    this.write();
    yield 'written to the old file';
    const [old, rest] = [this.#descriptor, this.#rest];
    this.#rest = '';
    this.#open();
    this.#needsHeader = true;
    if (this.#random.below(2) === 0) {
      this.write();
      yield 'written to the new file before the old one is closed';
    }
    fs.writeSync(old, rest);
    fs.closeSync(old);
  }

  #open(): void {
    if (this.#rotation === 'symlink') {
      fs.symlinkSync(`target-${this.#rotated}-of-${path.basename(this.path)}.txt`, `${this.path}-link`);
      fs.renameSync(`${this.path}-link`, this.path);
    }
    this.#descriptor = fs.openSync(this.path, 'a');
  }

  #endLine(): void {
    if (this.#rest !== '') fs.writeSync(this.#descriptor, this.#rest);
    this.#rest = '';
  }
}
