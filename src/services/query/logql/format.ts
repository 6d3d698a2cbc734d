/** Writes a parsed query as text: on one line where that fits, and otherwise with a line for each stage and operand. */
import { wholeProduct } from '../common/decimals.js';
import type {
  BinaryOperation,
  Extraction,
  Grouping,
  LabelAssignment,
  LabelFilter,
  LogQuery,
  Matcher,
  MetricQuery,
  Query,
  RangeAggregation,
  StageKind,
} from '../common/syntax.js';
import { precedence } from './words.js';

const widthMax = 100;

/** The two ways to print a part of a query: on one line, and broken into lines where that is too wide. */
interface Layout {
  readonly flat: string;
  readonly lines: readonly string[];
}

export function formatQuery(query: Query): string {
  return (query.type === 'log' ? logLayout(query, []) : metricLayout(query)).lines.join('\n');
}

const layout = (flat: string, broken: readonly string[] = [flat]): Layout => ({
  flat,
  lines: flat.length <= widthMax ? [flat] : broken,
});

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

function call(head: string, parts: readonly Layout[], tail = ''): Layout {
  const lines = parts.flatMap((part, index) =>
    index === parts.length - 1 ? part.lines : [...part.lines.slice(0, -1), `${part.lines.at(-1)},`],
  );
  return layout(`${head}(${parts.map(({ flat }) => flat).join(', ')})${tail}`, [
    `${head}(`,
    ...indented(lines),
    `)${tail}`,
  ]);
}

/** Prefers backticks for a text with quotes or backslashes, so that regular expressions and templates need no escapes. */
export function quoted(text: string): string {
  return /["\\]/.test(text) && !/[`\p{Cc}]/u.test(text) ? `\`${text}\`` : JSON.stringify(text);
}

const numberText = (value: number): string => (Object.is(value, -0) ? '-0' : String(value));

const durationUnits = [
  ['d', 86_400_000_000_000n],
  ['h', 3_600_000_000_000n],
  ['m', 60_000_000_000n],
  ['s', 1_000_000_000n],
  ['ms', 1_000_000n],
  ['us', 1000n],
  ['ns', 1n],
] as const;

function durationText(nanos: bigint): string {
  if (nanos < 0n) return `-${durationText(-nanos)}`;
  let text = '';
  let rest = nanos;
  for (const [unit, length] of durationUnits) {
    if (rest >= length) text += `${rest / length}${unit}`;
    rest %= length;
  }
  return text === '' ? '0s' : text;
}

function bytesText(whole: bigint): string {
  const units = [...'EPTGMK'].flatMap((letter, index): [string, bigint][] => [
    [`${letter}iB`, 1024n ** BigInt(6 - index)],
    [`${letter}B`, 1000n ** BigInt(6 - index)],
  ]);
  const [unit, size] = units.find(([, each]) => whole >= each && whole % each === 0n) ?? ['B', 1n];
  return `${whole / size}${unit}`;
}

const matcherText = ({ name, operator, value }: Matcher): string => `${name}${operator}${quoted(value)}`;

function filterText(filter: LabelFilter): string {
  switch (filter.type) {
    case 'text':
      return matcherText(filter);
    case 'line':
      return `${filter.name} ${stageText(filter.stage).replace(/^\|/, '=')}`;
    case 'field': {
      const { key, isNegated, test } = filter;
      const name = `field(${quoted(key)})`;
      if (test.type === 'empty') return `${name} ${isNegated ? '!=' : '='} empty()`;
      if (test.type === 'ip') return filterText({ ...test, name, isNegated });
      if (test.type !== 'text') return (isNegated ? 'not ' : '') + filterText({ ...test, name });
      return matcherText({ ...test, name, operator: !isNegated ? test.operator : test.operator === '=' ? '!=' : '!~' });
    }
    case 'ip':
      return `${filter.name} ${filter.isNegated ? '!=' : '='} ip(${quoted(filter.network)})`;
    case 'number':
    case 'bytes':
    case 'duration': {
      const { type, name, operator, value, exact = numberText(value) } = filter;
      if (type === 'duration') return `${name} ${operator} ${durationText(wholeProduct(exact, 1_000_000_000n))}`;
      return `${name} ${operator} ${type === 'bytes' ? bytesText(wholeProduct(exact, 1n)) : exact}`;
    }
    case 'and':
    case 'or': {
      const { type, left, right } = filter;
      const part = (each: LabelFilter): string =>
        type === 'and' && each.type === 'or' ? `(${filterText(each)})` : filterText(each);
      return `${part(left)} ${type} ${part(right)}`;
    }
  }
}

const extractionsText = (extractions: readonly Extraction[]): string =>
  extractions.map(({ name, expression }) => (name === expression ? name : `${name}=${quoted(expression)}`)).join(', ');

const words = (...parts: (string | false | undefined)[]): string => parts.filter(Boolean).join(' ');

function stageText(stage: StageKind): string {
  switch (stage.type) {
    case 'line-filter': {
      const operator = `${stage.isNegated ? '!' : '|'}${{ text: '=', regexp: '~', pattern: '>' }[stage.kind]}`;
      const networks = stage.networks?.map((network) => `ip(${quoted(network)})`) ?? [];
      return words(
        operator,
        stage.isPlain && stage.scope !== 'everywhere' && 'plain',
        stage.scope,
        [...stage.values.map(quoted), ...networks].join(' or '),
      );
    }
    case 'json':
      return words('| json', extractionsText(stage.extractions));
    case 'logfmt':
      return words(
        '| logfmt',
        stage.isStrict && '--strict',
        stage.keepsEmpty && '--keep-empty',
        extractionsText(stage.extractions),
      );
    case 'regexp':
    case 'pattern':
      return `| ${stage.type} ${quoted(stage.expression)}`;
    case 'unpack':
    case 'decolorize':
      return `| ${stage.type}`;
    case 'label-filter':
      return `| ${filterText(stage.filter)}`;
    case 'drop':
    case 'keep':
      return `| ${stage.type} ${stage.labels.map((it) => (typeof it === 'string' ? it : matcherText(it))).join(', ')}`;
    case 'line-format':
      return `| line_format ${quoted(stage.template)}`;
    case 'label-format': {
      const assignments = stage.assignments.map((it) => `${it.name}=${assignedText(it)}`);
      return `| label_format ${assignments.join(', ')}`;
    }
  }
}

function assignedText(assignment: LabelAssignment): string {
  if ('field' in assignment) return `field(${quoted(assignment.field.key)})`;
  return 'from' in assignment ? assignment.from : quoted(assignment.template);
}

function logLayout({ selector, stages }: LogQuery, more: readonly string[]): Layout {
  const head = `{${selector.map(matcherText).join(', ')}}`;
  const rest = [...stages.map(stageText), ...more];
  return layout([head, ...rest].join(' '), [head, ...indented(rest)]);
}

const groupingText = (grouping: Grouping | undefined): string =>
  grouping === undefined ? '' : ` ${grouping.mode} (${grouping.names.join(', ')})`;

const parameterOf = (parameter: number | undefined): Layout[] =>
  parameter === undefined ? [] : [layout(numberText(parameter))];

function rangeLayout(range: RangeAggregation): Layout {
  const { operation, log, unwrap, rangeNanos, offsetNanos, parameter, grouping } = range;
  const more: string[] = [];
  if (unwrap !== undefined) {
    const { name, conversion, filters } = unwrap;
    more.push(`| unwrap ${conversion === 'number' ? name : `${conversion}(${name})`}`, ...filters.map(stageText));
  }
  more.push(words(`[${durationText(rangeNanos)}]`, offsetNanos !== 0n && `offset ${durationText(offsetNanos)}`));
  return call(operation, [...parameterOf(parameter), logLayout(log, more)], groupingText(grouping));
}

const levelOf = ({ operator }: BinaryOperation): number => precedence.findIndex((all) => all.includes(operator));

function binaryLayout(query: BinaryOperation): Layout {
  const { operator, returnsBool, matching } = query;
  const operand = (side: 'left' | 'right'): Layout => {
    const inner = query[side];
    const tighter = inner.type === 'binary' ? levelOf(inner) - levelOf(query) : 1;
    const isBare = tighter > 0 || (tighter === 0 && side === (operator === '^' ? 'right' : 'left'));
    return isBare ? metricLayout(inner) : call('', [metricLayout(inner)]);
  };
  const left = operand('left');
  const right = operand('right');
  const middle = words(
    operator,
    returnsBool && 'bool',
    matching && `${matching.mode} (${matching.names.join(', ')})`,
    matching?.group && `group_${matching.group.side} (${matching.group.names.join(', ')})`,
  );
  return layout(`${left.flat} ${middle} ${right.flat}`, [...left.lines, middle, ...right.lines]);
}

function metricLayout(query: MetricQuery): Layout {
  switch (query.type) {
    case 'literal':
      return layout(numberText(query.value));
    case 'vector':
      return layout(`vector(${numberText(query.value)})`);
    case 'range':
      return rangeLayout(query);
    case 'aggregation': {
      const { operation, grouping, parameter, operand } = query;
      const head = grouping === undefined ? operation : `${operation}${groupingText(grouping)} `;
      return call(head, [...parameterOf(parameter), metricLayout(operand)]);
    }
    case 'label-replace': {
      const { operand, target, replacement, source, regexp } = query;
      const texts = [target, replacement, source, regexp].map(quoted).join(', ');
      return call('label_replace', [metricLayout(operand), layout(texts)]);
    }
    case 'binary':
      return binaryLayout(query);
  }
}
