import type { RE2JS } from 're2js';

/** The compiled form of a regular expression in re2js, whose version is pinned. Only the parts that are read here. */
export interface Program {
  readonly start: number;
  readonly inst: readonly Instruction[];
  numInst(): number;
  /** Returns the assertions that hold at the beginning of every match. */
  startCond(): number;
}

export interface Instruction {
  readonly op: number;
  readonly out: number;
  readonly arg: number;
  readonly runes: ArrayLike<number>;
  matchRune(rune: number): boolean;
}

export const ops = {
  alt: 1,
  altMatch: 2,
  capture: 3,
  assertion: 4,
  fail: 5,
  match: 6,
  nop: 7,
  rune: 8,
  exactRune: 9,
  any: 10,
  notNewline: 11,
} as const;

/** A larger program is left to re2js. */
export const instructionsMax = 1000;

const branch = (op: number, out: number, arg: number): Instruction => ({
  op,
  out,
  arg,
  runes: [],
  matchRune: () => false,
});

/** If re2js hides its program, the result is one that is too large, so that every text is left to re2js. */
export function programOf(engine: Partial<Pick<RE2JS, 're2'>>): Program {
  const program = engine.re2?.().prog as Program | undefined;
  if (program !== undefined) return program;
  const inst = Array.from({ length: instructionsMax + 1 }, () => branch(ops.fail, 0, 0));
  return { inst, start: 0, numInst: () => inst.length, startCond: () => 0 };
}

const assertions = { lineStart: 1, lineEnd: 2, textStart: 4, textEnd: 8, boundary: 16, noBoundary: 32 };
const newline = 0x0a;
/** This stands for the byte before the text, and for the one after it. */
export const outside = 256;

const wordBytes = Uint8Array.from({ length: outside + 1 }, (_, byte) => Number(/\w/.test(String.fromCharCode(byte))));

/** Whether an assertion holds between two bytes. */
export function holdsBetween(assertion: number, before: number, after: number): boolean {
  const holding =
    (before === outside ? assertions.textStart | assertions.lineStart : before === newline ? assertions.lineStart : 0) |
    (after === outside ? assertions.textEnd | assertions.lineEnd : after === newline ? assertions.lineEnd : 0) |
    (wordBytes[before] === wordBytes[after] ? assertions.noBoundary : assertions.boundary);
  return (assertion & ~holding) === 0;
}

/** Returns one byte for all those that no assertion tells apart. */
export const kindOfByte = (byte: number): number => (byte === newline ? byte : wordBytes[byte] === 1 ? 0x61 : 0x20);

/** Whether every match begins where the text does. */
export const isAnchored = (program: Program): boolean => (program.startCond() & assertions.textStart) !== 0;

export const takes = (instruction: Instruction, rune: number): boolean =>
  instruction.op === ops.any || (instruction.op === ops.notNewline ? rune !== newline : instruction.matchRune(rune));

/** Returns a program that matches where any of the given ones does. */
export function unionOf(programs: readonly Program[]): Program {
  const inst = [branch(ops.fail, 0, 0)];
  for (const program of programs) {
    const offset = inst.length;
    for (const each of program.inst.slice(0, program.numInst())) {
      const { op, out, arg, runes } = each;
      const matchRune = (rune: number): boolean => each.matchRune(rune);
      inst.push({ op, out: out + offset, arg: op <= ops.altMatch ? arg + offset : arg, runes, matchRune });
    }
    inst.push(branch(ops.alt, program.start + offset, offset - 1));
  }
  return { inst, start: inst.length - 1, numInst: () => inst.length, startCond: () => 0 };
}
