/** A job whose runs log much the same, and the ways in which a run replaces the log of the one before. */
import fs from 'node:fs';
import { gzipSync } from 'node:zlib';
import type { SeededRandom } from '../../integration/support/random.js';

const ways = ['overwrite', 'delete', 'replace', 'rename', 'copytruncate', 'compress'] as const;
const changes = ['nothing', 'first line', 'middle', 'middle and more', 'last line'] as const;

/** Returns when the file system's clock has gone on, so that the times of files show what came first. */
export function nextTick(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 12);
}

export function replace(log: string, content: string | Buffer): void {
  fs.writeFileSync(`${log}~`, content);
  nextTick();
  fs.renameSync(`${log}~`, log);
}

export class ModelJob {
  readonly written: string[] = [];
  readonly story: string[] = [];
  readonly #path: string;
  readonly #random: SeededRandom;
  #lines: string[];
  #runs = 0;

  constructor(path: string, random: SeededRandom) {
    this.#path = path;
    this.#random = random;
    const [count, kinds] = [random.pick([1, 20, 1300]), random.pick([1, Infinity])];
    this.#lines = Array.from({ length: count }, (_, index) => `000 copied ${index % kinds}`);
    this.story.push(`${count} lines of ${kinds} kinds`);
    fs.writeFileSync(path, this.#log());
  }

  /** No reader looks in the middle of it. */
  run(allowed: readonly (typeof ways)[number][] = ways): void {
    const [way, change] = [this.#random.pick(allowed), this.#random.pick(changes)];
    this.story.push(`${way} changing ${change}`);
    const number = String(++this.#runs).padStart(3, '0');
    const at = change === 'first line' ? 0 : change === 'last line' ? -1 : this.#lines.length >> 1;
    if (change !== 'nothing') this.#lines = this.#lines.with(at, number + this.#lines.at(at)!.slice(3));
    if (change === 'middle and more') this.#lines.push(`${number} more`);
    const rotated = `${this.#path}-202601${number.slice(1)}`;
    nextTick();
    if (way === 'replace') return replace(this.#path, this.#log());
    if (way === 'rename') fs.renameSync(this.#path, rotated);
    if (way === 'copytruncate') fs.copyFileSync(this.#path, rotated);
    if (way === 'compress') fs.writeFileSync(`${rotated}.gz`, gzipSync(fs.readFileSync(this.#path)));
    if (way === 'delete' || way === 'compress') fs.rmSync(this.#path);
    nextTick();
    fs.writeFileSync(this.#path, this.#log());
  }

  #log(): string {
    this.written.push(...this.#lines);
    return `${this.#lines.join('\n')}\n`;
  }
}
