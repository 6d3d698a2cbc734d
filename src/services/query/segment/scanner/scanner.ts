/**
 * The loops that a search runs for each row of a group. They are several times as fast in WebAssembly, and need no warming up.
 * Their input is copied in, which costs far less than a pass over it. kernels/scanner.ts describes each loop.
 */
import { varintBytesMax } from '../../../../lib/base/varint.js';
import { loadModule, WasmInstance } from '../../../../lib/platform/wasm.js';
import { groupRowsMax } from '../directory.js';
import { unreadable, type PartReader } from '../part.js';
import { compiled, type KernelFunctions } from './compiled.js';

const codesMax = 2 ** 16;
/** A loop copies this many rows in the time that it takes to make a view of them. */
const loopedRowsMax = 24;

const wasm = new WasmInstance<KernelFunctions>(loadModule(compiled));
const { functions } = wasm;
// The memory never grows again, so the views stay valid.
wasm.reserve(2 ** 20);
const { buffer } = wasm.heap;
const after = (view: ArrayBufferView): number => view.byteOffset + view.byteLength;

/** The state of each row of a group. */
export const rowStates = new Uint16Array(buffer, 0, groupRowsMax);
/** `countCodes` adds to the first of these, which its caller must clear, and fills the second. */
export const codeCounts = new Uint32Array(buffer, after(rowStates), codesMax);
export const firstRows = new Uint32Array(buffer, after(codeCounts), groupRowsMax);
const ownCodes = new Uint16Array(buffer, after(firstRows), groupRowsMax);
const ownOutcomes = new Uint16Array(buffer, after(ownCodes), codesMax);
const ownSums = new Float64Array(buffer, after(ownOutcomes), groupRowsMax);
const ownNumbers = new Float64Array(buffer, after(ownSums), groupRowsMax);
/** Damaged varints may run beyond their end, but not beyond this array. */
const ownInput = new Uint8Array(buffer, after(ownNumbers), varintBytesMax * groupRowsMax);

let loadedOutcomes: Uint16Array | undefined;

export const { findState, skipState, countState, changeState } = functions;

/** Returns the address of the copy. */
function loadCodes(codes: Uint16Array, from: number, to: number): number {
  if (to - from > loopedRowsMax) ownCodes.set(codes.subarray(from, to), from);
  else for (let row = from; row < to; row += 1) ownCodes[row] = codes[row] as number;
  return ownCodes.byteOffset;
}

/** Copies the rest of the input, and returns the address at which it ends. */
function loadInput({ bytes, position }: PartReader): number {
  const rest = bytes.subarray(position, position + ownInput.length);
  ownInput.set(rest);
  return ownInput.byteOffset + rest.length;
}

/**
 * Gives each row in state `open` the state that `stateOf` returns for its code.
 *
 * @param outcomes has an item for each code. It begins as zeros, and keeps the answers of `stateOf` for later calls.
 */
export function changeByCode(
  { from, to }: { readonly from: number; readonly to: number },
  open: number,
  codes: Uint16Array,
  outcomes: Uint16Array,
  stateOf: (code: number) => number,
): void {
  if (outcomes !== loadedOutcomes) ownOutcomes.set((loadedOutcomes = outcomes));
  const codesAt = loadCodes(codes, from, to);
  const outcomesAt = ownOutcomes.byteOffset;
  for (let row = from; (row = functions.applyOutcomes(row, to, open, codesAt, outcomesAt)) < to;) {
    const code = codes[row] as number;
    ownOutcomes[code] = outcomes[code] = stateOf(code) + 1;
  }
}

export function countCodes(from: number, to: number, state: number, codes: Uint16Array): number {
  return functions.countCodes(from, to, state, loadCodes(codes, from, to), codeCounts.byteOffset, firstRows.byteOffset);
}

/** Returns `findOutside` for these rows, which is valid until the next call. */
export function outsideFinder(
  from: number,
  to: number,
  state: number,
  numbers: Float64Array,
): (row: number, low: number, high: number) => number {
  ownNumbers.set(numbers.subarray(from, to), from);
  const numbersAt = ownNumbers.byteOffset;
  return (row, low, high) => functions.findOutside(row, to, state, numbersAt, low, high);
}

/** Works like `PartReader.sums` for the rows of a block, but leaves the input's position. @throws SegmentUnreadable */
export function decodeSums(input: PartReader, into: Float64Array, origin: number, isSigned: boolean): void {
  const inputEnd = loadInput(input);
  const end = functions.decodeSums(ownInput.byteOffset, into.length, origin, isSigned, ownSums.byteOffset);
  into.set(ownSums.subarray(0, into.length));
  if (end < 0 || end > inputEnd || !Number.isSafeInteger(into.at(-1) ?? origin))
    throw unreadable('a column of numbers is cut short or too large');
}

export function decodeCodes(input: PartReader, into: Uint16Array, first: number): number {
  const next = functions.decodeCodes(ownInput.byteOffset, loadInput(input), into.length, first, ownCodes.byteOffset);
  into.set(ownCodes.subarray(0, into.length));
  return next;
}
