/** The tasks that the query pool runs for the search language. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { nearestName } from '../../../lib/base/suggest.js';
import { withoutColorCodes } from '../../../lib/parsers/common/colors.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { Hit } from '../../../lib/proto/generated/logboom/v1/query.js';
import { detectedLevelLabel, isBeyondAscii, labelName } from '../common/records.js';
import type { LogQuery } from '../common/syntax.js';
import { formatQuery } from '../logql/format.js';
import { isAddressRange } from '../pipeline/ip.js';
import { logQueryOf } from '../pipeline/query-cache.js';
import { compileText, treeOf, type CompiledText } from './compile.js';
import { isLineName } from './line-names.js';
import { namedTopicsOf, type NamedTopics } from './named-topics.js';
import { parseSearch, type Term } from './parse.js';
import { phraseOf } from './quotes.js';
import { isExistsTest, isLevelName, namesFor, type WrittenField } from './terms.js';
import { parserStages, toLogql } from './to-logql.js';
import type { Span } from './tokens.js';

interface SearchInput {
  readonly search: string;
  /** The feature level of the oldest node that may have to answer. */
  readonly nodeLevel: number;
}

export const compileTask: Task<SearchInput & { readonly preferLogql: boolean }, CompiledText> = {
  name: 'compile-search',
  run: ({ search, preferLogql, nodeLevel }) => compileText(search, preferLogql, nodeLevel),
};

/** A term of a search, or a matcher or a filter of LogQL. */
export interface Step extends Span {
  /** The query of this term and those before it. */
  readonly query: string;
  /** These queries sample the hits of the earlier terms: first those that have this term's field, then all. */
  readonly sampleQueries: readonly string[];
}

/** A metric query has no steps, and the result is undefined. */
export const stepsTask: Task<SearchInput, { readonly query: string; readonly steps: Step[] } | undefined> = {
  name: 'search-steps',
  run({ search, nodeLevel }) {
    const { mode, query } = compileText(search, false, nodeLevel);
    if (mode === 'metric') return undefined;
    return {
      query,
      steps: mode === 'search' ? stepsOfSearch(search, nodeLevel) : stepsOfLogql(query, query.length - search.length),
    };
  },
};

const nameOf = ({ name }: WrittenField): string => (isLevelName(name) ? detectedLevelLabel : labelName(name));

/** Returns the LogQL names under which a hit may show the field. */
const labelNamesOf = (field: WrittenField): string[] => [nameOf(field), ...namesFor(field.name).slice(1)];

function stepsOfSearch(search: string, nodeLevel: number): Step[] {
  const terms = parseSearch(search, nodeLevel);
  const queryOfFirst = (count: number): string => toLogql(treeOf(terms.slice(0, count)), nodeLevel).query;
  return terms.map(({ start, end, field }, at) => {
    const before = `${queryOfFirst(at)} ${parserStages}`;
    const sampleQueries =
      field === undefined ? [] : [...labelNamesOf(field).map((name) => `${before} | (${name}!="")`), before];
    return { start, end, query: queryOfFirst(at + 1), sampleQueries };
  });
}

/** @param shift the length of what the compiler has put before the user's text */
function stepsOfLogql(text: string, shift: number): Step[] {
  const { selector, stages } = logQueryOf(text);
  const parts = [...selector, ...stages];
  return parts.map(({ position }, at) => {
    let end = parts[at + 1]?.position ?? text.length;
    while (/[\s,|}]/.test(text[end - 1] ?? '')) end -= 1;
    const first: LogQuery = {
      type: 'log',
      selector: selector.slice(0, at + 1),
      stages: stages.slice(0, Math.max(0, at + 1 - selector.length)),
    };
    return { start: position - shift, end: end - shift, query: formatQuery(first), sampleQueries: [] };
  });
}

export interface Advice {
  /** This is a sentence on the term's field, or empty. */
  readonly remark: string;
  /** Searches that the user may have meant, the likeliest first. */
  readonly guesses: readonly { readonly search: string; readonly query: string }[];
}

const valuesShownMax = 6;

/** `sample` has the encoded hits of the step's first sample query that found any. */
export const adviceTask: Task<SearchInput & { readonly step: number; readonly sample: readonly Uint8Array[] }, Advice> =
  {
    name: 'search-advice',
    run({ search, nodeLevel, step, sample }) {
      if (compileText(search, false, nodeLevel).mode !== 'search') return { remark: '', guesses: [] };
      const parsed = parseSearch(search, nodeLevel);
      const { start, end, field } = parsed[step] as Term;
      const written = search.slice(start, end);
      const { remark, terms } = field === undefined ? { remark: '', terms: [] } : adviceOnField(field, written, sample);
      const searches = [
        // Several terms that occur just as they are written were pasted from a line.
        ...(parsed.length > 1 ? [quoted(search)] : []),
        inOurSyntax(search),
        ...terms.map((term) => search.slice(0, start) + term + search.slice(end)),
        quoted(search),
      ];
      const others = [...new Set(searches)].filter((each) => each !== search);
      return { remark, guesses: others.flatMap((each) => guessOf(each, nodeLevel)) };
    },
  };

const quoted = (text: string): string => phraseOf(text.trim());

/** Rewrites the habits that people bring from other tools. */
const inOurSyntax = (search: string): string =>
  search
    .replaceAll(/(?<=^|\s)(?:or|and|not)(?=\s)/g, (word) => word.toUpperCase())
    .replaceAll(/ ?\|\| ?|(?<=\w)\|(?=\w)/g, ' OR ')
    .replaceAll(' && ', ' ')
    .replaceAll(/(?<=^|\s)!(?=\w)/g, '-')
    .replaceAll(/(?<=^|\s)'([^']+)'(?=\s|$)/g, '"$1"')
    .replaceAll(/(?<=[:=]\d)xx\b/gi, '*');

function guessOf(search: string, nodeLevel: number): Advice['guesses'] {
  try {
    const { mode, query } = compileText(search, false, nodeLevel);
    return mode === 'search' ? [{ search, query }] : [];
  } catch (error) {
    if (isLogboomError(error)) return [];
    throw error;
  }
}

const valueText = (value: string): string =>
  /^[\w./@-]+$/.test(value) && !isAddressRange(value) ? value : JSON.stringify(value);

function adviceOnField(
  field: WrittenField,
  written: string,
  sample: readonly Uint8Array[],
): { remark: string; terms: string[] } {
  const { name, operator, value } = field;
  const hits = sample.map((bytes) => Hit.decode(bytes));
  const fields = hits.flatMap((hit) => [...hit.labels, ...hit.attributes, ...hit.parsed]);
  const wanted = isBeyondAscii(name) ? name : nameOf(field);
  const keys = isBeyondAscii(name) ? [name] : labelNamesOf(field);
  const values = [...new Set(fields.filter(({ key }) => keys.includes(key)).map((each) => each.value))];
  const asText = quoted(written);
  // `order=4711` is found within prose too, and a range needs to be without quotes.
  const isRespelled = /^[:=]+$/.test(operator) && (isAddressRange(value) || /^\w+$/.test(value));
  const respelled = isRespelled ? [`${name}=${value}`] : [];
  if (values.length === 0) {
    const jsonKey = `"${name.slice(name.lastIndexOf('.') + 1)}":`;
    if (hits.some(({ line }) => line.includes(`${jsonKey}[`) || line.includes(`${jsonKey} [`))) {
      const remark = `${name} is a JSON array, and none of its items matches.`;
      return { remark, terms: /^[:=]+$/.test(operator) ? [quoted(value)] : [] };
    }
    if (isLineName(name) && /^[:=]+$/.test(operator))
      return { remark: `Without a field of that name, ${name} is the whole line.`, terms: [quoted(value), asText] };
    const names = [...new Set(fields.map(({ key }) => key))].filter((key) => key.length <= 100);
    if (isExistsTest(field)) {
      const meant = nearestName(value, names);
      return { remark: `None has a field ${value}.`, terms: meant === undefined ? [] : [`${name}:${meant}`] };
    }
    const near = names.find((key) => key.startsWith(`${wanted}_`)) ?? nearestName(name, names);
    const renamed = near === undefined ? [] : [near + written.slice(name.length)];
    return { remark: `None has a field ${name}.`, terms: [asText, ...renamed, ...respelled] };
  }
  if (/^[:=]+$/.test(operator) && values.some((each) => each !== value && withoutColorCodes(each) === value))
    return {
      remark: `That value of ${name} has colour codes, and only a text is found across them.`,
      terms: [quoted(value)],
    };
  if (/^(?:(?:\d+\.){3}\d+|[\da-f]*:[\da-f:.]*:[\da-f]*)\/\d+$/i.test(value) && !isAddressRange(value))
    return { remark: `${value} is no valid network, so it is compared as text.`, terms: [asText] };
  const short = values.filter(({ length }) => length <= 80);
  const shown = short.slice(0, valuesShownMax).map(valueText).join(', ');
  const remark = shown === '' ? '' : `Recent values of ${name} include ${shown}.`;
  // A number that is one digit away is another number, and no typing mistake.
  if (!/^[:=]+$/.test(operator) || !/\p{L}/u.test(value)) return { remark, terms: [...respelled, asText] };
  const near = nearestName(
    value,
    short.filter(({ length }) => length <= value.length + 2),
  );
  const others = [...(near === undefined ? [] : [valueText(near)]), `*${value.replaceAll(/\s+/g, '*')}*`];
  return { remark, terms: [...others.map((other) => name + operator + other), ...respelled, asText] };
}

export const namedTopicsTask: Task<readonly string[], NamedTopics[]> = {
  name: 'named-topics',
  run: (texts) => texts.map(namedTopicsOf),
};

export const languageTasks = [namedTopicsTask, compileTask, stepsTask, adviceTask];
