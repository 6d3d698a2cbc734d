/**
 * Folds lines into patterns. Each line is masked, and lines of one shape are kept once; the shapes are grouped at the end, so the
 * order of the lines does not matter while their shapes fit into memory.
 */
import { groupWordings } from './grouping.js';
import { mark } from './mask.js';
import { patternOf, templateOf } from './template.js';
import { wordingOf } from './words.js';

export interface MinedPatterns {
  /** The distinct patterns, in the syntax of LogQL's `|>`. */
  readonly patterns: readonly string[];
  /** For each shape's number, the index of its pattern. */
  readonly patternOfShape: Uint32Array;
}

/** Shapes are kept exactly up to these limits. Another 50% is reserved for shapes that are reduced to known words. */
const exact = { shapes: 20_000, characters: 2 * 2 ** 20 };
const reserve = 1.5;

const longWords = /[a-zA-Z\u0080-\uffff]{2,}/g;
/** A word is known if it occurs in this many shapes, which excludes random text. */
const knownShapes = 3;

export class Miner {
  readonly #numbers = new Map<string, number>();
  #characters = 0;
  /** This is set once the limit on exact shapes is reached. */
  #knownWords: ReadonlySet<string> | undefined;

  /** Returns the number of a masked line's shape, counted from 0. */
  addShape(shape: string): number {
    const known = this.#numbers.get(shape);
    if (known !== undefined) return known;
    if (this.#hasCapacity(1)) return this.#keep(shape);
    const words = (this.#knownWords ??= this.#commonWords());
    const reduced = shape
      .replaceAll(longWords, (word) => (words.has(word) ? word : mark))
      .replaceAll(/\0[\0 ]*\0/g, mark);
    return this.#numbers.get(reduced) ?? this.#keep(this.#hasCapacity(reserve) ? reduced : mark);
  }

  /** @param needsByte whether `<_>` must match at least one byte, as in Loki */
  finish(needsByte = false): MinedPatterns {
    const indexes = new Map<string, number>();
    const patternOfShape = new Uint32Array(this.#numbers.size);
    for (const group of groupWordings([...this.#numbers.keys()].sort().map(wordingOf))) {
      const pattern = patternOf(templateOf(group), needsByte);
      const index = indexes.get(pattern) ?? indexes.size;
      indexes.set(pattern, index);
      for (const { shape } of group) patternOfShape[this.#numbers.get(shape) as number] = index;
    }
    return { patterns: [...indexes.keys()], patternOfShape };
  }

  #hasCapacity(factor: number): boolean {
    return this.#numbers.size < factor * exact.shapes && this.#characters < factor * exact.characters;
  }

  #keep(shape: string): number {
    const known = this.#numbers.get(shape);
    if (known !== undefined) return known;
    this.#characters += shape.length;
    this.#numbers.set(shape, this.#numbers.size);
    return this.#numbers.size - 1;
  }

  #commonWords(): Set<string> {
    const counts = new Map<string, number>();
    for (const shape of this.#numbers.keys()) {
      for (const word of new Set(shape.match(longWords))) counts.set(word, (counts.get(word) ?? 0) + 1);
    }
    return new Set([...counts.keys()].filter((word) => (counts.get(word) as number) >= knownShapes));
  }
}
