/**
 * Sums and products of doubles without rounding. A sum of doubles depends on the order of its terms, and so would depend on how
 * the records are spread over blocks, threads and nodes. These are rounded once, at the end.
 */

/** The number `mantissa * 2^exponent + nonFinite`. */
export interface Exact {
  readonly mantissa: bigint;
  readonly exponent: number;
  /** This term is 0, an infinity or NaN. */
  readonly nonFinite: number;
}

const bits = new DataView(new ArrayBuffer(8));

export function exactOf(value: number): Exact {
  if (!Number.isFinite(value)) return { mantissa: 0n, exponent: 0, nonFinite: value };
  if (Number.isSafeInteger(value)) return { mantissa: BigInt(value), exponent: 0, nonFinite: 0 };
  bits.setFloat64(0, value);
  const high = bits.getUint32(0);
  const biased = (high >>> 20) & 0x7ff;
  const magnitude = ((high & 0xf_ffff) + (biased === 0 ? 0 : 2 ** 20)) * 2 ** 32 + bits.getUint32(4);
  return { mantissa: BigInt(value < 0 ? -magnitude : magnitude), exponent: Math.max(biased, 1) - 1075, nonFinite: 0 };
}

export function plus(a: Exact, b: Exact): Exact {
  if (a.exponent > b.exponent) return plus(b, a);
  const aligned = a.exponent === b.exponent ? b.mantissa : b.mantissa << BigInt(b.exponent - a.exponent);
  return { mantissa: a.mantissa + aligned, exponent: a.exponent, nonFinite: a.nonFinite + b.nonFinite };
}

/** The product is NaN unless both factors are finite. */
export function exactProduct(a: Exact, b: Exact): Exact {
  const nonFinite = a.nonFinite === 0 && b.nonFinite === 0 ? 0 : NaN;
  return { mantissa: a.mantissa * b.mantissa, exponent: a.exponent + b.exponent, nonFinite };
}

/** Between these magnitudes, neither sums nor squares overflow or lose digits to underflow. */
const tiny = 2 ** -400;
const huge = 2 ** 400;
const levelsMax = 4;

/**
 * A sum that is held in a few doubles, each of which absorbs the rounding errors of the one before. Only the errors of
 * the last need a bigint.
 */
export class RunningSum {
  readonly levels: number[] = [0];
  rest: Exact | undefined;

  add(value: number): void {
    const magnitude = Math.abs(value);
    if (magnitude > tiny && magnitude < huge) this.addTerm(value);
    else if (value !== 0) this.addExact(exactOf(value));
  }

  /** Adds `values[from, to)`, which may be up to 2^22 values: so many integers of 32 bits have an exact sum as doubles. */
  addAll(values: Float64Array, from: number, to: number): void {
    let integers = 0;
    for (let at = from; at < to; at++) {
      const value = values[at] as number;
      if ((value | 0) === value) integers += value;
      else this.add(value);
    }
    this.add(integers);
  }

  addSquare(value: number): void {
    if (Math.abs(value) > tiny && Math.abs(value) < huge) {
      // Veltkamp's split gives two halves of 26 bits, whose products are exact.
      const scaled = value * (2 ** 27 + 1);
      const high = scaled - (scaled - value);
      const low = value - high;
      this.addTerm(high * high);
      if (low === 0) return;
      this.addTerm(2 * high * low);
      this.addTerm(low * low);
    } else if (value !== 0) this.addExact(exactProduct(exactOf(value), exactOf(value)));
  }

  addSum({ levels, rest }: RunningSum): void {
    for (const level of levels) this.addTerm(level);
    if (rest !== undefined) this.addExact(rest);
  }

  /** @param term must be small enough that the sum cannot overflow */
  addTerm(term: number): void {
    const { levels } = this;
    let error = term;
    for (let level = 0; level < levels.length; level++) {
      // Knuth's two-sum gives the sum of two doubles and its rounding error.
      const before = levels[level] as number;
      const sum = before + error;
      const taken = sum - before;
      error = before - (sum - taken) + (error - taken);
      levels[level] = sum;
      if (error === 0) return;
    }
    if (levels.length < levelsMax) levels.push(error);
    else this.addExact(exactOf(error));
  }

  addExact(term: Exact): void {
    this.rest = this.rest === undefined ? term : plus(this.rest, term);
  }

  get total(): Exact {
    return this.levels.reduce(
      (total, level) => (level === 0 ? total : plus(total, exactOf(level))),
      this.rest ?? exactOf(0),
    );
  }

  /** Returns the double nearest to the sum divided by a positive integer. */
  over(divisor: number): number {
    const { levels } = this;
    // One operation on doubles is rounded correctly.
    if (this.rest === undefined && levels.length === 1) return (levels[0] as number) / divisor;
    if (this.rest === undefined && levels.length === 2 && divisor === 1)
      return (levels[0] as number) + (levels[1] as number);
    return rounded(this.total, BigInt(divisor));
  }
}

/** The result may exceed the true length by up to three bits. */
const bitLength = (value: bigint): number => value.toString(16).length * 4;

/** Returns the double nearest to `value / divisor`. The divisor must be positive. */
export function rounded({ mantissa, exponent, nonFinite }: Exact, divisor = 1n): number {
  if (nonFinite !== 0) return nonFinite;
  if (mantissa === 0n) return 0;
  const magnitude = mantissa < 0n ? -mantissa : mantissa;
  // A quotient of about 64 bits, whose lowest bit says whether anything was cut off, rounds as the true one does.
  const shift = 64 + bitLength(divisor) - bitLength(magnitude);
  const dividend = shift > 0 ? magnitude << BigInt(shift) : magnitude;
  const scaledDivisor = shift > 0 ? divisor : divisor << BigInt(-shift);
  const quotient = Number((dividend / scaledDivisor) | (dividend % scaledDivisor === 0n ? 0n : 1n));
  // The power of two is applied as two factors, because it may be outside the range of a double although the product is
  // inside.
  const half = Math.trunc((exponent - shift) / 2);
  return (mantissa < 0n ? -quotient : quotient) * 2 ** half * 2 ** (exponent - shift - half);
}
