/** Recognizes the expressions of the column `time` that stay the same over periods. */
import { secondMs, minuteMs, hourMs, dayMs } from '../../../lib/base/units.js';
import { macroPrefix } from '../dialect/nodes.js';
import { timeTypes } from '../syntax/pushdown.js';
import { folded, plainCallOf, type SqlNode } from '../syntax/tree.js';
import { castTypeOf, constantTextOf, type Scope } from './inputs.js';

/** Returns the widest grain that tells apart all times which either does. That is their greatest common divisor. */
export const commonGrain = (a: number, b: number): number => (b === 0 ? Math.abs(a) : commonGrain(b, a % b));

function grainOfUnit(unit = ''): number | undefined {
  const name = folded(unit).replace(/s$/, '');
  if (name === 'second') return secondMs;
  if (name === 'minute') return minuteMs;
  if (name === 'hour') return hourMs;
  return /^(day(name|of(week|month|year))?|(iso)?dow|doy|week(day)?|month(name)?|quarter|year|date)$/.test(name)
    ? dayMs
    : undefined;
}

function grainOfFormat(format: string | undefined): number | undefined {
  const letters = format?.match(/%-?./gs)?.join('');
  if (letters === undefined || /[^-%aAbBdjmuwyYUVWHIpMS]/.test(letters)) return undefined;
  return letters.includes('S') ? secondMs : letters.includes('M') ? minuteMs : /[HIp]/.test(letters) ? hourMs : dayMs;
}

/** Buckets count from a midnight. The text is an interval as DuckDB prints it, or a simple one as people write it. */
function grainOfInterval(text = ''): number | undefined {
  const [, count, unit] = /^(\d{1,6}) ?([a-z]+)$/i.exec(text) ?? [];
  const [clock, hours, minutes, seconds] = /^(\d{2,6}):(\d\d):(\d\d)$/.exec(text) ?? [];
  const widthMs = clock
    ? Number(hours) * hourMs + Number(minutes) * minuteMs + Number(seconds) * secondMs
    : Number(count) * (grainOfUnit(unit) ?? 0);
  return widthMs > 0 ? commonGrain(dayMs, widthMs) : undefined;
}

/** Returns the grain of the offset by which the node differs from the column, or undefined if it is no such time. */
function offsetGrainOf(node: SqlNode, scope: Scope): number | undefined {
  if (scope.columnOf(node) === 'time') return 0;
  if (/^timestamp(tz)?$/.test(castTypeOf(node)) && !node.type_expr?.children?.length)
    return offsetGrainOf(node.child ?? {}, scope);
  const { name, operands: [zone, time = {}] = [] } = plainCallOf(node) ?? {};
  const zoneName = name === 'timezone' ? constantTextOf(zone, scope) : undefined;
  if (zoneName === undefined || !/^[a-z_/]+$/i.test(zoneName)) return undefined;
  return bothGrains(folded(zoneName) === 'utc' ? 0 : minuteMs, offsetGrainOf(time, scope));
}

const bothGrains = (a: number | undefined, b: number | undefined): number | undefined =>
  a === undefined || b === undefined ? undefined : commonGrain(a, b);

/** Returns the grain of the whole part of a quotient such as `epoch(time) / 300`. */
function grainOfQuotient(node: SqlNode, scope: Scope): number | undefined {
  const { name, operands: [dividend = {}, divisor = {}] = [] } = plainCallOf(node) ?? {};
  const width = Number(/^([1-9]\d{0,9})(\.0+)?$/.exec(scope.constants.get(divisor)?.text ?? '')?.[1]);
  if ((name !== '/' && name !== '//') || Number.isNaN(width) || scope.constants.get(divisor)?.type === 'FLOAT')
    return undefined;
  const { name: inner, operands = [] } = plainCallOf(dividend) ?? {};
  const unit = inner === 'date_part' ? folded(constantTextOf(operands[0], scope) ?? '') : inner;
  const widthMs = unit === 'epoch' ? width * secondMs : unit === 'epoch_ms' ? width : undefined;
  return bothGrains(widthMs, offsetGrainOf(operands.at(-1) ?? {}, scope));
}

/** Returns the width of the buckets since 1970 within which the expression has one value, or undefined for none. */
export function grainOf(node: SqlNode, scope: Scope): number | undefined {
  const of = (time: SqlNode, grainMs: number | undefined): number | undefined =>
    bothGrains(grainMs, offsetGrainOf(time, scope));
  if (castTypeOf(node) === 'date') return of(node.child ?? {}, dayMs);
  const { name, operands: [first = {}, second = {}, third] = [] } = plainCallOf(node) ?? {};
  switch (name) {
    case 'date_trunc':
    case 'datetrunc':
    case 'date_part':
    case 'datepart':
      return third ? undefined : of(second, grainOfUnit(constantTextOf(first, scope)));
    case 'strftime':
      return of(first, grainOfFormat(constantTextOf(second, scope)));
    case 'time_bucket':
    case `${macroPrefix}date_bin`: {
      const originMicros = third ? scope.constants.get(third)?.unixMicros : 0n;
      const isMidnight = originMicros !== undefined && originMicros % BigInt(1000 * dayMs) === 0n;
      const isPlain = third === undefined || (isMidnight && scope.columnOf(second) === 'time');
      return isPlain ? of(second, grainOfInterval(scope.constants.get(first)?.text)) : undefined;
    }
    case 'floor':
    case 'trunc':
      return second.class ? undefined : grainOfQuotient(first, scope);
    case '//':
      return plainCallOf(first)?.name === 'epoch_ms' && scope.constants.get(second)?.type === 'INTEGER'
        ? grainOfQuotient(node, scope)
        : undefined;
    default:
      return second.class ? undefined : of(first, grainOfUnit(name));
  }
}

/** Returns the milliseconds of the constants with which the node compares the column, or undefined for any other node. */
export function cutsOf(node: SqlNode, { columnOf, constants }: Scope): number[] | undefined {
  if (node.class !== 'COMPARISON' && node.type !== 'COMPARE_BETWEEN') return undefined;
  const operands = node.class === 'COMPARISON' ? [node.left, node.right] : [node.input, node.lower, node.upper];
  const others = operands.filter((operand) => columnOf(operand) !== 'time');
  if (others.length === operands.length) return undefined;
  const cutsMs: number[] = [];
  for (const other of others) {
    const { type = '', unixMicros = -1n } = constants.get(other ?? {}) ?? {};
    if (!timeTypes.has(type) || unixMicros < 0n) return undefined;
    cutsMs.push(Number(unixMicros / 1000n));
  }
  return cutsMs;
}
