/**
 * Finds the groups of a regular expression's first match in bytes, without making a string. It backtracks over the
 * program of re2js, and takes each branch at most once at each position, so its time is linear as in RE2's BitState.
 */
import { literalOf, Needle, type LineBytes } from '../needle.js';
import * as programs from '../../../../lib/parsers/regexp-program.js';
import type { Instruction, Program } from '../../../../lib/parsers/regexp-program.js';

// V8 folds a module's own constants into hot loops, but not imported ones.
const { holdsBetween, instructionsMax, isAnchored, ops, outside, takes } = programs;

/** What a byte means to an instruction. The first byte of a longer character needs decoding. */
const refused = 0;
const accepted = 1;
const wide = 2;

/** A branch was taken at a position if its mark is the current `round`, which saves clearing the marks for each line. */
const marks = new Uint16Array(2 ** 18);
let round = 0;
/** Pairs of an instruction and a position to try next, or of a slot's complement and the value to restore. */
const stack = new Int32Array(2 ** 16);

/** The search gives up on a very long line or program, and on bytes that are not UTF-8. */
export type Outcome = 'match' | 'none' | 'undecided';

export class CaptureFinder {
  /** After a match, group N is from `places[2 * N]` up to `places[2 * N + 1]`. Both are -1 if it took no part. */
  readonly places: Int32Array;
  readonly #instructions: readonly Instruction[];
  readonly #start: number;
  readonly #isAnchored: boolean;
  /** Each instruction's op, next instruction, argument, and number among the branches. */
  readonly #code: Int32Array;
  /** The meaning of each byte to each instruction. */
  readonly #bytes: Uint8Array;
  /** The same for the beginning of a match. */
  readonly #firstBytes = new Uint8Array(256);
  /** The ASCII text with which every match begins. */
  readonly #prefix: Needle;
  #branchCount = 0;

  constructor(program: Program, groupCount: number) {
    const count = program.numInst();
    const instructions = (this.#instructions = count > instructionsMax ? [] : program.inst.slice(0, count));
    this.places = new Int32Array(2 * groupCount + 2);
    this.#start = program.start;
    this.#isAnchored = isAnchored(program);
    this.#code = new Int32Array(4 * instructions.length);
    this.#bytes = new Uint8Array(256 * instructions.length);
    for (const [at, instruction] of instructions.entries()) {
      const { op, out, arg } = instruction;
      this.#code.set([op, out, arg, op <= ops.altMatch ? this.#branchCount++ : 0], 4 * at);
      if (op < ops.rune) continue;
      for (let byte = 0; byte < 0x80; byte += 1) this.#bytes[256 * at + byte] = Number(takes(instruction, byte));
      if (mayTakeWide(instruction)) this.#bytes.fill(wide, 256 * at + 0x80, 256 * (at + 1));
    }
    this.#prefix = new Needle(literalOf(prefixOf(instructions, program.start)));
    if (instructions.length > 0) this.#findFirstBytes();
  }

  find({ bytes, start, end }: LineBytes): Outcome {
    if (this.#instructions.length === 0 || this.#branchCount * (end - start + 1) > marks.length) return 'undecided';
    if (++round === 2 ** 16) {
      marks.fill(0);
      round = 1;
    }
    const { places } = this;
    for (let slot = 0; slot < places.length; slot += 1) places[slot] = -1;
    if (this.#isAnchored) return this.#matchAt(bytes, start, end, start);
    const firstBytes = this.#firstBytes;
    const prefix = this.#prefix;
    for (let at = start; at < end; at += 1) {
      if (prefix.length > 1 && (at = prefix.find(bytes, at, end)) < 0) return 'none';
      const meaning = firstBytes[bytes[at] as number];
      if (meaning === refused) continue;
      const outcome = this.#matchAt(bytes, start, end, at);
      if (outcome !== 'none') return outcome;
      if (meaning === accepted) continue;
      const rune = runeAt(bytes, at, end);
      if (rune < 0) return 'undecided';
      at += widthOf(rune) - 1;
    }
    return this.#matchAt(bytes, start, end, end);
  }

  #matchAt(bytes: Buffer, start: number, end: number, from: number): Outcome {
    const code = this.#code;
    const meanings = this.#bytes;
    const branchCount = this.#branchCount;
    const { places } = this;
    for (let next = this.#start, at = from, depth = 0; ;) {
      const op = code[4 * next] as number;
      let holds = true;
      if (op >= ops.rune) {
        const meaning = at < end ? meanings[256 * next + (bytes[at] as number)] : refused;
        if (meaning === wide) {
          const rune = runeAt(bytes, at, end);
          if (rune < 0) return 'undecided';
          holds = takes(this.#instructions[next] as Instruction, rune);
          at += widthOf(rune);
        } else {
          holds = meaning === accepted;
          at += 1;
        }
      } else if (op <= ops.capture) {
        if (depth === stack.length) return 'undecided';
        const arg = code[4 * next + 2] as number;
        if (op === ops.capture) {
          stack[depth++] = ~arg;
          stack[depth++] = places[arg] as number;
          places[arg] = at;
        } else {
          const mark = (at - start) * branchCount + (code[4 * next + 3] as number);
          holds = marks[mark] !== round;
          if (holds) {
            marks[mark] = round;
            stack[depth++] = arg;
            stack[depth++] = at;
          }
        }
      } else if (op === ops.match) return 'match';
      else if (op === ops.assertion) holds = holdsAt(code[4 * next + 2] as number, bytes, start, end, at);
      else holds = op === ops.nop;

      if (holds) next = code[4 * next + 1] as number;
      else {
        do {
          if (depth === 0) return 'none';
          at = stack[--depth] as number;
          next = stack[--depth] as number;
          if (next < 0) places[~next] = at;
        } while (next < 0);
      }
    }
  }

  #findFirstBytes(): void {
    const first = this.#firstBytes;
    const reached = new Set([this.#start]);
    for (const at of reached) {
      const { op, out, arg } = this.#instructions[at] as Instruction;
      if (op === ops.match) first.fill(accepted, 0, 0x80).fill(wide, 0x80);
      else if (op >= ops.rune)
        for (let byte = 0; byte < 256; byte += 1) first[byte] ||= this.#bytes[256 * at + byte] as number;
      else if (op !== ops.fail) reached.add(out);
      if (op <= ops.altMatch) reached.add(arg);
    }
  }
}

function prefixOf(instructions: readonly Instruction[], start: number): string {
  let prefix = '';
  for (let next = instructions[start]; next !== undefined; next = instructions[next.out]) {
    const rune = next.runes[0] ?? 0;
    if (next.op === ops.exactRune && rune < 0x80) prefix += String.fromCharCode(rune);
    else if (next.op !== ops.capture && next.op !== ops.nop) break;
  }
  return prefix;
}

/** A single letter with an argument ignores case, and may then match a character such as the Kelvin sign. */
const mayTakeWide = ({ op, runes, arg }: Instruction): boolean =>
  op >= ops.any || (runes[runes.length - 1] ?? 0) >= 0x80 || (runes.length === 1 && arg !== 0);

const holdsAt = (assertion: number, bytes: Buffer, start: number, end: number, at: number): boolean =>
  holdsBetween(assertion, at > start ? (bytes[at - 1] as number) : outside, at < end ? (bytes[at] as number) : outside);

const widthOf = (rune: number): number => (rune < 0x80 ? 1 : rune < 0x800 ? 2 : rune < 0x1_0000 ? 3 : 4);

/** Decodes a character beyond ASCII. Returns -1 for bytes that are not UTF-8. */
function runeAt(bytes: Buffer, at: number, end: number): number {
  const lead = bytes[at] as number;
  const width = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (lead < 0xc2 || lead > 0xf4 || at + width > end) return -1;
  let rune = lead & (0x7f >> width);
  for (let index = 1; index < width; index += 1) {
    const byte = bytes[at + index] as number;
    if (byte >> 6 !== 2) return -1;
    rune = (rune << 6) | (byte & 0x3f);
  }
  return widthOf(rune) !== width || rune > 0x10_ffff || (rune >= 0xd800 && rune <= 0xdfff) ? -1 : rune;
}
