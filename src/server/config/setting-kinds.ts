/** The definition of a setting, and a constructor for each kind of value. */
import * as z from 'zod';
import { formatExactBytes, formatDurationMs, parseBoolean, parseBytes, parseDurationMs } from '../../lib/base/units.js';
import type { Quantity } from '../../lib/base/units.js';

export interface Setting<Value> {
  /** Parses the input from a file, a flag or a variable into the value, or into issues that describe the problem. */
  readonly schema: z.ZodType<Value>;
  readonly description: string;
  readonly default: Value;
  /** How values are written, for documentation and help texts: `size`, `duration`, `number` ... */
  readonly form: string;
  /** The default in words, for settings whose default depends on others. */
  readonly defaultText: string;
  /** A flag without a value means true. */
  readonly isSwitch: boolean;
  /** Whether the value is a path, in which a leading `~` is the home directory. */
  readonly isPath?: boolean;
  /** Whether messages must not quote the value. */
  readonly isSecret?: boolean;
}

interface Common<Value> {
  readonly default: Value;
  readonly description: string;
  readonly defaultText?: string;
}

interface Bounded extends Common<number> {
  readonly min: number;
  readonly max: number;
}

const scalar = z.union([z.string(), z.number(), z.boolean()]);

/** The items of a list, which may also be written as one text with commas. */
const list = z
  .union([scalar, z.array(scalar).max(64)])
  .transform((raw) => (Array.isArray(raw) ? raw : String(raw).split(',')).map((item) => String(item).trim()));

export function refuse(context: z.RefinementCtx, message: string): never {
  context.addIssue({ code: 'custom', message });
  return z.NEVER;
}

function parsed<Value>(
  parse: (raw: string | number | boolean) => Value | undefined,
  expected: string,
): z.ZodType<Value> {
  return scalar.transform((raw, context): Value => {
    const value = parse(raw);
    if (value !== undefined) return value;
    return refuse(context, `is not ${expected}`);
  });
}

function quantity(
  form: string,
  parse: (raw: string) => Quantity,
  format: (value: number) => string,
  options: Bounded,
): Setting<number> {
  const { min, max } = options;
  const schema = scalar.transform((raw, context): number => {
    const value = parse(String(raw));
    if (typeof value !== 'number') return refuse(context, value.problem);
    if (value < min) return refuse(context, `is below the minimum of ${format(min)}`);
    if (value > max) return refuse(context, `is above the maximum of ${format(max)}`);
    return value;
  });
  return make(form, schema, options, options.defaultText ?? format(options.default));
}

function make<Value>(
  form: string,
  schema: z.ZodType<Value>,
  options: Common<Value>,
  defaultText: string,
  isSwitch = false,
): Setting<Value> {
  return { schema, description: options.description, default: options.default, form, defaultText, isSwitch };
}

function parseInteger(raw: string): Quantity {
  const isWhole = /^\d{1,16}$/.test(raw.trim()) && Number.isSafeInteger(Number(raw));
  return isWhole ? Number(raw) : { problem: 'is not a whole number' };
}

/** Defines a count or an id. */
export function integer(options: Bounded): Setting<number> {
  return quantity('number', parseInteger, String, options);
}

export function bytes(options: Bounded & { multipleOf?: number }): Setting<number> {
  const { multipleOf = 1 } = options;
  const setting = quantity('size', parseBytes, formatExactBytes, options);
  if (multipleOf === 1) return setting;
  const schema = setting.schema.refine((value) => value % multipleOf === 0, {
    error: `is not a multiple of ${formatExactBytes(multipleOf)}`,
  });
  return { ...setting, schema };
}

export function durationMs(options: Bounded): Setting<number> {
  return quantity('duration', (raw) => parseDurationMs(raw, 'ms'), formatDurationMs, options);
}

/** Defines a number that is derived from other settings while it is not set. */
export function optional(
  kind: (options: Bounded) => Setting<number>,
  options: Required<Omit<Bounded, 'default'>>,
): Setting<number | undefined> {
  return { ...kind({ ...options, default: options.min }), default: undefined };
}

export function flag(options: Common<boolean>): Setting<boolean> {
  return make('true or false', parsed(parseBoolean, 'true or false'), options, String(options.default), true);
}

export function flagOrAuto(options: Common<boolean | 'auto'>): Setting<boolean | 'auto'> {
  const form = 'true, false or auto';
  const parse = (raw: string | number | boolean): boolean | 'auto' | undefined =>
    String(raw).trim().toLowerCase() === 'auto' ? 'auto' : parseBoolean(raw);
  return make(form, parsed(parse, form), options, String(options.default), true);
}

/** Defines a case-insensitive choice of one word. `synonyms` has the words that other programs use for the same values. */
export function oneOf<const Value extends string>(
  values: readonly Value[],
  options: Common<Value> & { synonyms?: Readonly<Record<string, NoInfer<Value>>> },
): Setting<Value> {
  const words = new Map([...values.map((value) => [value, value] as const), ...Object.entries(options.synonyms ?? {})]);
  const parse = (raw: string | number | boolean): Value | undefined => words.get(String(raw).trim().toLowerCase());
  const form = values.join(', ');
  return make(form, parsed(parse, `one of ${form}`), options, options.default);
}

/** Defines a text without control characters. `lengthMax` counts characters. */
export function text(
  options: Common<string> & { min?: number; lengthMax?: number; isPath?: boolean },
): Setting<string> {
  const { min = 0, lengthMax = 255, isPath = false } = options;
  const parse = (raw: string | number | boolean): string | undefined => {
    const value = String(raw);
    // oxlint-disable-next-line no-control-regex -- the very characters that must not be in it
    return value.length >= min && value.length <= lengthMax && !/[\u0000-\u001f\u007f]/.test(value) ? value : undefined;
  };
  const expected = `text of ${min} to ${lengthMax} characters without control characters`;
  const defaultText = options.defaultText ?? (options.default || 'empty');
  return { ...make('text', parsed(parse, expected), options, defaultText), isPath };
}

/** Defines a path. A relative path starts at the working directory, and an empty one means no file. */
export function file(options: { readonly description: string; readonly defaultText?: string }): Setting<string> {
  const setting = text({ default: '', lengthMax: 1024, defaultText: 'none', isPath: true, ...options });
  return { ...setting, form: 'file' };
}

/**
 * Defines a subset of a few words: a list in a file, comma-separated elsewhere; `true` stands for all of them and
 * `false` for none.
 */
export function someOf<const Value extends string>(
  values: readonly Value[],
  options: Common<readonly Value[]>,
): Setting<readonly Value[]> {
  const schema = list.transform((given, context): readonly Value[] => {
    const items = given.map((item) => item.toLowerCase());
    const all = items.length === 1 ? parseBoolean(items[0] || false) : undefined;
    if (all !== undefined) return all ? values : [];
    const wrong = items.find((item) => !(values as readonly string[]).includes(item));
    if (wrong === undefined) return values.filter((value) => items.includes(value));
    const known = `${values.join(', ')}; true stands for all, false for none`;
    return refuse(context, `holds ${JSON.stringify(wrong)}, which is none of ${known}`);
  });
  return make(`some of ${values.join(' ')}`, schema, options, 'none', true);
}

/** Defines `HOST:PORT` items: a list in a file, comma-separated elsewhere. */
export function addresses(options: Common<readonly string[]> & { defaultText: string }): Setting<readonly string[]> {
  const schema = list.transform((items, context): readonly string[] => {
    const wrong = items.find((item) => !isAddress(item));
    if (wrong === undefined) return items;
    return refuse(context, `holds ${JSON.stringify(wrong)}, which is not HOST:PORT`);
  });
  return make('HOST:PORT, ...', schema, options, options.defaultText);
}

/** Defines URLs: a list in a file, comma-separated elsewhere. Their form is checked with the whole configuration. */
export function locations(options: Common<readonly string[]>): Setting<readonly string[]> {
  const schema = list.transform((items): readonly string[] => items.filter((item) => item !== ''));
  return make('URL, ...', schema, options, 'none');
}

/** Defines labels: a map in a file, comma-separated `NAME=VALUE` elsewhere. */
export function labelPairs(
  options: Common<Readonly<Record<string, string>>>,
): Setting<Readonly<Record<string, string>>> {
  const schema = z.union([z.string(), z.record(z.string(), scalar)]).transform((raw, context) => {
    const items = typeof raw === 'string' ? raw.split(',') : Object.entries(raw).map((pair) => pair.join('='));
    const labels: [string, string][] = [];
    for (const item of items.filter((each) => each.trim() !== '')) {
      const [, name, value = ''] = /^\s*([a-zA-Z]\w*)\s*=\s*(\S.*)$/.exec(item) ?? [];
      if (name === undefined) {
        const message = `holds ${JSON.stringify(item)}, which is not NAME=VALUE with a name of letters, digits and _`;
        return refuse(context, message);
      }
      labels.push([name, value.trimEnd()]);
    }
    return Object.fromEntries(labels);
  });
  return make<Readonly<Record<string, string>>>('NAME=VALUE, ...', schema, options, 'none');
}

/** The sender of a request sets these headers itself. */
const framingHeaders = ['connection', 'content-length', 'content-type', 'host', 'transfer-encoding'];

/** Defines HTTP headers by lower-case name: a map in a file, `NAME=VALUE, ...` elsewhere. A value may be a secret. */
export function httpHeaders(description: string): Setting<Readonly<Record<string, string>>> {
  const schema = z.union([z.string(), z.record(z.string(), scalar)]).transform((raw, context) => {
    const items = typeof raw === 'string' ? raw.split(',') : Object.entries(raw).map((pair) => pair.join('='));
    const headers = new Map<string, string>();
    for (const [index, item] of items.filter((each) => each.trim() !== '').entries()) {
      const [, given, value = ''] = /^([\w.-]+) *= *([!-~][ -~]*)$/.exec(item.trim()) ?? [];
      const name = given?.toLowerCase();
      if (name !== undefined && !framingHeaders.includes(name) && !headers.has(name)) {
        headers.set(name, value);
        continue;
      }
      const message =
        name === undefined
          ? `has an item ${index + 1} that is not NAME=VALUE in printable ASCII, such as X-Scope-OrgID=shop`
          : `sets the header ${given}, which is set already`;
      return refuse(context, message);
    }
    return Object.fromEntries(headers);
  });
  const setting = make<Readonly<Record<string, string>>>(
    'NAME=VALUE, ...',
    schema,
    { default: {}, description },
    'none',
  );
  return { ...setting, isSecret: true };
}

/** A node as `cluster.nodes` names it. */
export interface ListedNode {
  readonly id: number;
  /** The `HOST:PORT` of the node's peer port. */
  readonly linkAddress: string;
}

/** Defines `ID@HOST:PORT` items, sorted by id: a list in a file, comma-separated elsewhere. */
export function listedNodes(options: Common<readonly ListedNode[]>): Setting<readonly ListedNode[]> {
  const schema = list.transform((items, context): readonly ListedNode[] => {
    const nodes: ListedNode[] = [];
    for (const item of items) {
      const [, id, linkAddress = ''] = /^(\d{1,5})@(.*)$/.exec(item) ?? [];
      if (id === undefined || Number(id) < 1 || Number(id) > 65_535 || !isAddress(linkAddress)) {
        return refuse(context, `holds ${JSON.stringify(item)}, which is not ID@HOST:PORT`);
      }
      nodes.push({ id: Number(id), linkAddress });
    }
    return nodes.toSorted((left, right) => left.id - right.id);
  });
  return make('ID@HOST:PORT, ...', schema, options, 'none');
}

export function isAddress(item: string): boolean {
  const port = /^(?:[A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:.%a-z]{2,64}\]):(\d{1,5})$/.exec(item)?.[1];
  return port !== undefined && Number(port) >= 1 && Number(port) <= 65_535;
}
