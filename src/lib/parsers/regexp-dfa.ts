/**
 * Tests ASCII text against a regular expression with one table look-up for each byte. The states of the DFA are made
 * when a text first reaches them. The DFA of re2js decodes and classifies each character, and is several times slower.
 */
import { holdsBetween, instructionsMax, isAnchored, kindOfByte, ops, outside, takes } from './regexp-program.js';
import type { Instruction, Program } from './regexp-program.js';

/** The entries of the table that are no states. All are below `firstState`, so one comparison ends the loop. */
const unmade = 0;
const matched = 1;
const failed = 2;
const undecided = 3;
const firstState = 4;
/** A state's row has an entry for each byte. Those of bytes beyond ASCII stay `unmade`. */
const rowBits = 8;

export class Dfa {
  readonly #program: Program;
  readonly #isWhole: boolean;
  readonly #isAnchored: boolean;
  readonly #hasAssertions: boolean;
  readonly #statesMax: number;
  /** Each state is a string: the kind of the byte before, and then the instructions to go on with, in ascending order. */
  readonly #states: string[] = Array.from({ length: firstState }, () => '');
  readonly #numbers = new Map<string, number>();
  #table = new Uint16Array(0);
  /** The entry of each state for the end of the text. */
  readonly #ends: number[] = this.#states.map(() => unmade);
  /** This is `undecided` once the expression has proved too large. */
  #start: number;

  /** @param isWhole whether the expression must match the entire text */
  constructor(program: Program, isWhole: boolean, statesMax: number) {
    this.#program = program;
    this.#isWhole = isWhole;
    this.#isAnchored = isWhole || isAnchored(program);
    this.#hasAssertions = program.inst.slice(0, program.numInst()).some(({ op }) => op === ops.assertion);
    this.#statesMax = statesMax;
    this.#start = program.numInst() > instructionsMax ? undecided : this.#stateOf(outside, [program.start]);
  }

  /** Returns undefined if the answer depends on a byte beyond ASCII, or needs too many states. */
  testLine(line: { readonly bytes: Uint8Array; readonly start: number; readonly end: number }): boolean | undefined {
    return this.verdictOf(this.advance(this.#start, line.bytes, line.start, line.end));
  }

  /** The state before a text. With `advance`, `step` and `verdictOf`, it tests a text that comes in parts. */
  get start(): number {
    return this.#start;
  }

  get isTooLarge(): boolean {
    return this.#start === undecided;
  }

  step(state: number, byte: number): number {
    return state < firstState ? state : this.#next(state, byte);
  }

  advance(from: number, bytes: Uint8Array, start: number, end: number): number {
    let state = from;
    for (let at = start; at < end && state >= firstState; at += 1) {
      const table = this.#table;
      for (; at < end; at += 1) {
        const byte = bytes[at] as number;
        const next = table[(state << rowBits) | byte] as number;
        if (next < firstState) break;
        state = next;
      }
      if (at < end) state = this.#next(state, bytes[at] as number);
    }
    return state;
  }

  /** Works like `testLine`. */
  test(text: string): boolean | undefined {
    let state = this.#start;
    const { length } = text;
    for (let at = 0; at < length && state >= firstState; at += 1) {
      const table = this.#table;
      for (; at < length; at += 1) {
        const next = table[(state << rowBits) | Math.min(text.charCodeAt(at), 0x80)] as number;
        if (next < firstState) break;
        state = next;
      }
      if (at < length) state = this.#next(state, text.charCodeAt(at));
    }
    return this.verdictOf(state);
  }

  verdictOf(state: number): boolean | undefined {
    const last = state < firstState ? state : (this.#ends[state] ||= this.#follow(state, outside));
    return last === undecided ? undefined : last === matched;
  }

  #next(state: number, byte: number): number {
    if (byte >= 0x80) return undecided;
    const index = (state << rowBits) | byte;
    const known = this.#table[index] as number;
    if (known !== unmade) return known;
    const next = this.#follow(state, byte);
    // Making a state may have replaced the table.
    this.#table[index] = next;
    return next;
  }

  #follow(number: number, byte: number): number {
    const state = this.#states[number] as string;
    const { inst, start } = this.#program;
    const before = state.charCodeAt(0);
    const reached = new Set<number>();
    for (let at = 1; at < state.length; at += 1) reached.add(state.charCodeAt(at));
    const next = new Set(this.#isAnchored ? [] : [start]);
    for (const at of reached) {
      const instruction = inst[at] as Instruction;
      const { op, out, arg } = instruction;
      if (op === ops.match) {
        if (!this.#isWhole || byte === outside) return matched;
      } else if (op >= ops.rune) {
        if (byte !== outside && takes(instruction, byte)) next.add(out);
      } else if (op === ops.assertion ? holdsBetween(arg, before, byte) : op !== ops.fail) {
        reached.add(out);
        if (op <= ops.altMatch) reached.add(arg);
      }
    }
    return byte === outside || next.size === 0 ? failed : this.#stateOf(kindOfByte(byte), [...next]);
  }

  #stateOf(before: number, instructions: number[]): number {
    const state = String.fromCharCode(this.#hasAssertions ? before : 0, ...instructions.sort((a, b) => a - b));
    const known = this.#numbers.get(state);
    if (known !== undefined) return known;
    const number = this.#states.length;
    if (number >= this.#statesMax) return (this.#start = undecided);
    if (number << rowBits >= this.#table.length) {
      const table = new Uint16Array((2 * number) << rowBits);
      table.set(this.#table);
      this.#table = table;
    }
    this.#states.push(state);
    this.#ends.push(unmade);
    this.#numbers.set(state, number);
    return number;
  }
}
