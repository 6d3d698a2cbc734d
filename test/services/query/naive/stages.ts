/** The parts of a log query: each has its text, and what LogQL's documentation says that it does. */
import { isUtf8 } from 'node:buffer';
import { BlockList, isIP } from 'node:net';
import { Row, namingOf, type StoredRecord } from './model.js';

export interface Step {
  readonly text: string;
  /** May change the row. False drops it. */
  readonly passes: (row: Row) => boolean;
  readonly filtersByError?: boolean;
}

export interface LogQuery {
  readonly selector: string;
  readonly stages: string;
  /** Its stages filter lines or parse JSON and logfmt, and none uses a field. */
  readonly usesNoField: boolean;
  readonly filtersByError: boolean;
  /** @param whole the text that is sent, which it is a part of */
  readonly rows: (records: readonly StoredRecord[], whole: string) => Row[];
}

/** The same regular expression in two syntaxes. */
export interface Expression {
  readonly re2: string;
  readonly source: string;
  readonly ignoresCase: boolean;
}

export type Comparison = '==' | '!=' | '>' | '>=' | '<' | '<=';

export function compare(left: number, operator: Comparison, right: number): boolean {
  const outcomes = { '==': left === right, '!=': left !== right, '>': left > right, '<': left < right };
  return { ...outcomes, '>=': left >= right, '<=': left <= right }[operator];
}

export function quoted(text: string): string {
  return text.length % 3 === 0 && !text.includes('`') ? `\`${text}\`` : JSON.stringify(text);
}

export function logQuery(matchers: readonly Step[], stages: readonly Step[]): LogQuery {
  const steps = [...matchers, ...stages];
  const selector = `{${matchers.map(({ text }) => text).join(', ')}}`;
  const rest = stages.map(({ text }) => text).join(' ');
  return {
    selector,
    stages: rest,
    usesNoField: stages.every((step) => step !== pattern && /^[|!]([=~>]| json| logfmt| decolorize)/.test(step.text)),
    filtersByError: stages.some((step) => step.filtersByError === true),
    rows(records, whole) {
      const naming = namingOf(whole, selector);
      return records.map((record) => new Row(record, naming)).filter((row) => steps.every((step) => step.passes(row)));
    },
  };
}

function changing(text: string, change: (row: Row) => void): Step {
  const passes = (row: Row): boolean => {
    change(row);
    return true;
  };
  return { text, passes };
}

export function equals(name: string, value: string, isNegated = false): Step {
  return {
    text: `${name}${isNegated ? '!=' : '='}${quoted(value)}`,
    passes: (row) => (row.get(name) === value) !== isNegated,
  };
}

const textOf = ({ re2, ignoresCase }: Expression): string => quoted(ignoresCase ? `(?i)${re2}` : re2);

export function matches(name: string, expression: Expression, isNegated: boolean): Step {
  const whole = new RegExp(`^(?:${expression.source})$`, expression.ignoresCase ? 'iu' : 'u');
  return {
    text: `${name}${isNegated ? '!~' : '=~'}${textOf(expression)}`,
    passes: (row) => whole.test(row.get(name)) !== isNegated,
  };
}

export function contains(needles: readonly string[], isNegated: boolean): Step {
  return {
    text: `${isNegated ? '!=' : '|='} ${needles.map(quoted).join(' or ')}`,
    passes: (row) => needles.some((needle) => row.line.includes(needle)) !== isNegated,
  };
}

/** As RE2 reads a line: each byte that is not part of a character is one U+FFFD. */
function charactersOf(line: Buffer): string {
  if (isUtf8(line)) return line.toString();
  const sequences = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;
  return line.toString('latin1').replaceAll(sequences, (bytes) => Buffer.from(bytes, 'latin1').toString());
}

export function containsMatch(expressions: readonly Expression[], isNegated: boolean): Step {
  const compiled = expressions.map(({ source, ignoresCase }) => new RegExp(source, ignoresCase ? 'iu' : 'u'));
  return {
    text: `${isNegated ? '!~' : '|~'} ${expressions.map(textOf).join(' or ')}`,
    passes: (row) => compiled.some((each) => each.test(charactersOf(row.line))) !== isNegated,
  };
}

/** The whole line is the pieces, with any text between them: as in Loki, one byte at least. */
export function hasForm(pieces: readonly string[], isNegated: boolean): Step {
  const sources = pieces.map((piece) => Buffer.from(piece).toString('hex').replaceAll(/../g, '\\x$&'));
  const wholeOf = (gap: string): RegExp => new RegExp(`^${sources.join(gap)}$`, 's');
  const [ofLoki, own] = [wholeOf('.+'), wholeOf('.*')];
  return {
    text: `${isNegated ? '!>' : '|>'} ${quoted(pieces.join('<_>'))}`,
    passes: (row) => (row.isAsInLoki ? ofLoki : own).test(row.line.toString('latin1')) !== isNegated,
  };
}

/** Node's own list of addresses decides, for each word that is one. */
function hasAddress(text: string, network: string): boolean {
  const [from = '', other] = network.split(/[/-]/);
  const family = isIP(from) === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  if (network.includes('/')) list.addSubnet(from, Number(other), family);
  else list.addRange(from, other ?? from, family);
  const words = text.split(family === 'ipv4' ? /[^\d.]/ : /[^\da-f:]/);
  return words.some((word) => isIP(word) === isIP(from) && list.check(word, family));
}

export function containsAddress(networks: readonly string[], isNegated: boolean): Step {
  return {
    text: `${isNegated ? '!=' : '|='} ${networks.map((network) => `ip(${quoted(network)})`).join(' or ')}`,
    passes: (row) => networks.some((network) => hasAddress(row.line.toString('latin1'), network)) !== isNegated,
  };
}

export function isAddress(name: string, network: string, isNegated: boolean): Step {
  return {
    text: `${name} ${isNegated ? '!=' : '='} ip(${quoted(network)})`,
    passes: (row) => row.get(name) !== '' && hasAddress(row.get(name), network) !== isNegated,
  };
}

export type Conversion = 'number' | 'duration' | 'bytes';

const units: Record<Conversion, Record<string, number>> = {
  number: { '': 1 },
  duration: { ms: 1e6, s: 1e9, m: 60e9 },
  bytes: { '': 1, B: 1, KB: 1000, KiB: 1024, MB: 1e6 },
};

/** Knows the spellings that the random records have. */
export function convert(text: string, conversion: Conversion): number | undefined {
  const [, amount, unit = ''] = /^(-?\d+(?:\.\d+)?)([a-zA-Z]*)$/.exec(text) ?? [];
  const factor = units[conversion][unit];
  if (amount === undefined || factor === undefined) return undefined;
  // As in Loki, a size is a whole number from 0.
  if (conversion === 'bytes') return amount.startsWith('-') ? undefined : Math.floor(Number(amount) * factor);
  return (Number(amount) * factor) / (conversion === 'duration' ? 1e9 : 1);
}

/** A value that cannot be converted is an error, and no comparison drops a row with an error. */
export function compares(name: string, operator: Comparison, limit: string, conversion: Conversion): Step {
  return {
    text: `${name} ${operator} ${limit}`,
    passes(row) {
      if (row.get(name) === '') return false;
      const value = convert(row.get(name), conversion);
      if (value === undefined && row.isPartlyRead && row.get('__error__') !== '') return false;
      if (value === undefined) row.fail('LabelFilterErr');
      return value === undefined || compare(value, operator, convert(limit, conversion) ?? NaN);
    },
  };
}

export function either(left: Step, right: Step): Step {
  return { text: `(${left.text} or ${right.text})`, passes: (row) => left.passes(row) || right.passes(row) };
}

export function both(left: Step, word: ' and ' | ', ' | ' ', right: Step): Step {
  return { text: left.text + word + right.text, passes: (row) => left.passes(row) && right.passes(row) };
}

export function labelFilter({ text, passes }: Step): Step {
  return { text: `| ${text}`, passes, filtersByError: text.includes('__error__') };
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** @param gives whether the stage takes anything from an object */
function objectOf(row: Row, gives: (object: object) => boolean = () => true): Record<string, unknown> {
  const [, beforeCut] = /^(\{.*),"msg":"cut$/su.exec(row.line.toString()) ?? [];
  if (beforeCut !== undefined) {
    const object = JSON.parse(`${beforeCut}}`) as Record<string, unknown>;
    row.fail('JSONParserErr', gives(object));
    return object;
  }
  try {
    const value: unknown = JSON.parse(row.line.toString());
    if (isObject(value)) return value;
  } catch {
    // An error of the row, like any other value that is no object.
  }
  row.fail('JSONParserErr');
  return {};
}

const plain = (value: unknown): string =>
  typeof value === 'string' ? value : value === null || value === undefined ? '' : JSON.stringify(value);

export const json: Step = changing('| json', (row) => {
  const flatten = (prefix: string, object: Record<string, unknown>): void => {
    for (const [key, value] of Object.entries(object)) {
      if (isObject(value)) flatten(`${prefix}${key}_`, value);
      else if (!Array.isArray(value)) row.extract(prefix + key, plain(value));
    }
  };
  flatten('', objectOf(row));
});

export function jsonPath(name: string, path: readonly (string | number)[]): Step {
  const parts = path.map((part) =>
    typeof part === 'string' && /^\w+$/.test(part) ? `.${part}` : `[${JSON.stringify(part)}]`,
  );
  return changing(`| json ${name}=${quoted(parts.join('').replace(/^\./, ''))}`, (row) => {
    let value: unknown = objectOf(row, (object) => String(path[0]) in object);
    for (const part of path) value = (value as Record<string, unknown> | undefined)?.[part];
    row.extract(name, plain(value));
  });
}

/** Without `--strict`, what is no pair is passed over. */
function pairsOf(row: Row): [string, string][] {
  return [...row.line.toString().matchAll(/(?<=^|\s)([^\s="]+)=("(?:[^"\\]|\\.)*"|[^\s="]*)(?=\s|$)/gu)].map(
    ([, key = '', value = '']) => [key, value.startsWith('"') ? (JSON.parse(value) as string) : value],
  );
}

export const logfmt: Step = changing('| logfmt', (row) => {
  for (const [key, value] of pairsOf(row)) row.extract(key, value);
});

/** For lines without quoted values: the first word that is no pair and no bare key ends them. */
export const strictLogfmt: Step = changing('| logfmt --strict', (row) => {
  for (const word of row.line.toString().match(/\S+/g) ?? []) {
    const [, key, value = ''] = /^([^="]+)(?:=([^="]*))?$/.exec(word) ?? [];
    if (key === undefined) return row.fail('LogfmtParserErr');
    row.extract(key, value);
  }
});

export const unpack: Step = changing('| unpack', (row) => {
  const { _entry: line, ...labels } = objectOf(row);
  if (typeof line !== 'string') return;
  for (const [key, value] of Object.entries(labels)) if (typeof value === 'string') row.extract(key, value);
  row.line = Buffer.from(line);
});

export function logfmtKey(name: string, key: string): Step {
  return changing(name === key ? `| logfmt ${name}` : `| logfmt ${name}=${quoted(key)}`, (row) =>
    row.extract(name, pairsOf(row).find(([each]) => each === key)?.[1] ?? ''),
  );
}

export function capturing(text: string, expression: RegExp): Step {
  return changing(text, (row) => {
    const groups: Record<string, string | undefined> = expression.exec(row.line.toString())?.groups ?? {};
    for (const [name, value] of Object.entries(groups)) row.extract(name, value ?? '');
  });
}

export const regexp: Step = capturing(
  '| regexp `(?P<method>GET|POST) /(?P<app>\\w+)\\S* (?P<status>\\d+)`',
  /(?<method>GET|POST) \/(?<app>\w+)\S* (?<status>\d+)/u,
);

/** Behind a filter that lets only lines of its form pass: the documentation does not say what others give. */
export const pattern: Step = both(
  contains([' HTTP/1.1 '], false),
  ' ',
  capturing(
    '| pattern "<ip> <method> <_> <status> HTTP/1.1 <size>"',
    /^(?<ip>.*?) (?<method>.*?) .*? (?<status>.*?) HTTP\/1\.1 (?<size>.*)$/su,
  ),
);

export const decolorize: Step = changing('| decolorize', (row) => {
  const [first = '', ...coloured] = row.line.toString('latin1').split('\x1b');
  row.line = Buffer.from(first + coloured.map((part) => part.replace(/^\[[\d;]*m/, '')).join(''), 'latin1');
});

/** A name, or a name with the value that it must have. */
export type Choice = readonly [name: string, value?: string];

export function dropOrKeep(word: 'drop' | 'keep', choices: readonly Choice[]): Step {
  const texts = choices.map(([name, value]) => (value === undefined ? name : equals(name, value).text));
  // `| drop a != "x"` would be one matcher, so no line filter may follow a name.
  return changing(`| ${word} ${texts.join(', ')} | nothing=""`, (row) => {
    for (const [name, { value }] of [...row.fields]) {
      const isChosen = choices.some((choice) => choice[0] === name && (choice[1] ?? value) === value);
      if (word === 'drop' ? isChosen : !isChosen && name !== '__error__') row.fields.delete(name);
    }
  });
}

const templateOf = (prefix: string, names: readonly string[]): string =>
  quoted(prefix + names.map((name) => `{{.${name}}}`).join('/'));
const filled = (row: Row, prefix: string, names: readonly string[]): string =>
  prefix + names.map((name) => row.get(name)).join('/');

export function lineFormat(prefix: string, names: readonly string[]): Step {
  return changing(`| line_format ${templateOf(prefix, names)}`, (row) => {
    row.line = Buffer.from(filled(row, prefix, names));
  });
}

export function labelFormat(name: string, prefix: string, names: readonly string[]): Step {
  return changing(`| label_format ${name}=${templateOf(prefix, names)}`, (row) =>
    row.set(name, filled(row, prefix, names)),
  );
}

export function rename(name: string, from: string): Step {
  return changing(`| label_format ${name}=${from}`, (row) => {
    const value = row.get(from);
    if (value === '') return;
    row.fields.delete(from);
    row.set(name, value);
  });
}
