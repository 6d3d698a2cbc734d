/**
 * The module behind src/services/query/segment/scanner/scanner.ts. Its memory begins with a state of 16 bits for each row.
 * Rows go from `row` up to `to`, and the other arrays are passed as their addresses.
 */

/** Returns a bit for each of eight rows that has the state. @inline */
function rowsWith(row: i32, state: u16): i32 {
  return i16x8.bitmask(i16x8.eq(v128.load(2 * row), i16x8.splat(state)));
}

/** Returns the first row that has the state, or `to`. */
export function findState(row: i32, to: i32, state: u16): i32 {
  if (ASC_FEATURE_SIMD) while (row + 8 <= to && rowsWith(row, state) === 0) row += 8;
  while (row < to && load<u16>(2 * row) !== state) row++;
  return row;
}

/** Returns the first row that has another state, or `to`. */
export function skipState(row: i32, to: i32, state: u16): i32 {
  if (ASC_FEATURE_SIMD) while (row + 8 <= to && rowsWith(row, state) === 0xff) row += 8;
  while (row < to && load<u16>(2 * row) === state) row++;
  return row;
}

export function countState(row: i32, to: i32, state: u16): i32 {
  let count = 0;
  if (ASC_FEATURE_SIMD) for (; row + 8 <= to; row += 8) count += popcnt(rowsWith(row, state));
  for (; row < to; row++) count += i32(load<u16>(2 * row) === state);
  return count;
}

export function changeState(row: i32, to: i32, before: u16, after: u16): void {
  if (ASC_FEATURE_SIMD) {
    for (; row + 8 <= to; row += 8) {
      const states = v128.load(2 * row);
      v128.store(2 * row, v128.bitselect(i16x8.splat(after), states, i16x8.eq(states, i16x8.splat(before))));
    }
  }
  for (; row < to; row++) if (load<u16>(2 * row) === before) store<u16>(2 * row, after);
}

/** Whether eight rows have the state, and all the code of the first. @inline */
function areAlike(row: i32, state: u16, codes: i32): boolean {
  const hasCode = i16x8.eq(v128.load(codes + 2 * row), v128.load16_splat(codes + 2 * row));
  return (i16x8.bitmask(hasCode) & rowsWith(row, state)) === 0xff;
}

/** @inline */
function outcomeAt(row: i32, codes: i32, outcomes: i32): u16 {
  return load<u16>(outcomes + 2 * i32(load<u16>(codes + 2 * row)));
}

/**
 * Gives each row in state `open` the state that `outcomes` has for its code. An outcome is a state plus one, or 0 while it is not
 * known. Returns the first row whose outcome is not known, or `to`.
 */
export function applyOutcomes(row: i32, to: i32, open: u16, codes: i32, outcomes: i32): i32 {
  while (row < to) {
    const end = min(to, row + 8);
    if (ASC_FEATURE_SIMD) {
      const outcome = outcomeAt(row, codes, outcomes);
      if (end === row + 8 && outcome !== 0 && areAlike(row, open, codes)) {
        v128.store(2 * row, i16x8.splat(outcome - 1));
        row = end;
      }
    }
    for (; row < end; row++) {
      if (load<u16>(2 * row) !== open) continue;
      const outcome = outcomeAt(row, codes, outcomes);
      if (outcome === 0) return row;
      store<u16>(2 * row, outcome - 1);
    }
  }
  return row;
}

/** Adds the rows that have the state to the counts of their codes. Lists the first row of each code, and returns their number. */
export function countCodes(row: i32, to: i32, state: u16, codes: i32, counts: i32, firstRows: i32): i32 {
  let listed = 0;
  while (row < to) {
    const end = min(to, row + 8);
    let step = 1;
    if (ASC_FEATURE_SIMD) if (rowsWith(row, state) === 0 || (end === row + 8 && areAlike(row, state, codes))) step = 8;
    for (; row < end; row += step) {
      if (load<u16>(2 * row) !== state) continue;
      const counter = counts + 4 * i32(load<u16>(codes + 2 * row));
      const count = load<i32>(counter);
      if (count === 0) store<i32>(firstRows + 4 * listed++, row);
      store<i32>(counter, count + step);
    }
  }
  return listed;
}

/** Returns the first row that has the state and whose number is not strictly between `low` and `high`, or `to`. */
export function findOutside(row: i32, to: i32, state: u16, numbers: i32, low: f64, high: f64): i32 {
  for (; row < to; row++) {
    const number = load<f64>(numbers + 8 * row);
    if ((number <= low || number >= high) && load<u16>(2 * row) === state) break;
  }
  return row;
}

/**
 * Writes the running sums of `count` varints as doubles, and returns where the varints end, or -1 if one is too long.
 * The twin is `PartReader.sums`.
 */
export function decodeSums(at: i32, count: i32, origin: f64, isSigned: boolean, sums: i32): i32 {
  let sum = i64(origin);
  for (const end = sums + 8 * count; sums < end; sums += 8) {
    let byte = i64(load<u8>(at++));
    let value = byte & 0x7f;
    for (let shift: i64 = 7; byte >= 0x80; shift += 7) {
      if (shift === 56) return -1;
      byte = i64(load<u8>(at++));
      value |= (byte & 0x7f) << shift;
    }
    sum += isSigned ? (value >> 1) ^ -(value & 1) : value;
    store<f64>(sums, f64(sum));
  }
  return at;
}

/**
 * Decodes the codes of a column with a large dictionary, in which `first` stands for the next code that no row has had yet.
 * Returns the code after the highest, or -1 if the input is damaged.
 */
export function decodeCodes(at: i32, end: i32, count: i32, first: i32, codes: i32): i32 {
  let next = first;
  for (let row = 0; row < count; row++) {
    // Codes of one byte and of two alternate at random, so a branch between them would often be mispredicted.
    const bytes = load<i32>(at);
    const isLong = (bytes >> 7) & 1;
    let stored = (bytes & 0x7f) | ((bytes >> 1) & 0x3f80 & -isLong);
    at += 1 + isLong;
    if ((bytes & 0x8080) === 0x8080) stored |= i32(load<u8>(at++)) << 14;
    if (stored > next) return -1;
    store<u16>(codes + 2 * row, select(next, stored - i32(stored > first), stored === first));
    next += i32(stored === first);
  }
  return at > end ? -1 : next;
}
