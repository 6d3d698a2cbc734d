/**
 * Feeds shapes to the miner in order of frequency. If there are too many, the rare ones lose words, whatever the order
 * of the lines.
 */
import { Miner, type MinedPatterns } from './miner.js';

/** Beyond these limits, shapes go to the miner as they come. */
const held = { shapes: 250_000, characters: 32 * 2 ** 20 };

export class OrderedMiner {
  readonly #miner = new Miner();
  readonly #numbers = new Map<string, number>();
  readonly #counts: number[] = [];
  #characters = 0;
  /** The number that the miner has given to each shape that was held. */
  #given: Uint32Array | undefined;

  /** Returns the number of the shape. */
  add(shape: string, lines = 1): number {
    const known = this.#numbers.get(shape);
    if (known !== undefined) {
      this.#counts[known] = (this.#counts[known] as number) + lines;
      return known;
    }
    if (this.#numbers.size >= held.shapes || this.#characters >= held.characters)
      return this.#give().length + this.#miner.addShape(shape);
    this.#characters += shape.length;
    this.#numbers.set(shape, this.#counts.length);
    return this.#counts.push(lines) - 1;
  }

  /** See `Miner.finish`. */
  finish(needsByte = false): MinedPatterns {
    const given = this.#give();
    const { patterns, patternOfShape: mined } = this.#miner.finish(needsByte);
    const patternOfShape = new Uint32Array(given.length + mined.length);
    patternOfShape.set(given.map((number) => mined[number] as number));
    patternOfShape.set(mined, given.length);
    return { patterns, patternOfShape };
  }

  #give(): Uint32Array {
    if (this.#given !== undefined) return this.#given;
    const counts = this.#counts;
    const given = new Uint32Array(counts.length);
    const ordered = [...this.#numbers].sort(
      (a, b) => (counts[b[1]] as number) - (counts[a[1]] as number) || (a[0] < b[0] ? -1 : 1),
    );
    for (const [shape, number] of ordered) given[number] = this.#miner.addShape(shape);
    return (this.#given = given);
  }
}
