/** A record as a search gives it, and what the console reads out of one. */
import { isArray, jsonPairsOf, logfmtPairsOf, nameLengthMax, parsedLengthMax, unquoted } from './lines/pairs.js';
import { arrayName, emptyName, isArrayName, isEmptyName, isLogqlName, sentName, type Field } from './logql.js';

type Values = Readonly<Record<string, string>>;

export interface Hit {
  readonly topic: string;
  readonly shard: number;
  readonly seq: number;
  /** RFC 3339 in UTC, always with nine digits of fraction, so that these sort as text. */
  readonly time: string;
  readonly line?: string;
  /** In place of `line`, when that is not UTF-8. */
  readonly line_base64?: string;
  readonly labels: Values;
  readonly attributes?: Values;
  readonly parsed?: Values;
}

export interface FieldValue extends Field {
  readonly value: string;
  /** The name that its sender wrote, where that is known. Queries use `name`. */
  readonly key?: string | undefined;
}

export const levelField = 'detected_level';
/** From the bottom of a bar to its top. */
export const levels = ['fatal', 'critical', 'error', 'warn', 'info', 'debug', 'trace', 'unknown'];

export const shownName = (name: string): string =>
  name === levelField ? 'level' : isArrayName(name) || isEmptyName(name) ? sentName(name) : name;

/** LogQL calls `http.method` `http_method`. */
export const logqlName = (key: string): string => key.replace(/\W/gu, '_').replace(/^(?=\d|$)/, '_');

export function colorOfLevel(level: string): string {
  const shared = level === 'critical' ? 'fatal' : level === 'trace' ? 'debug' : level;
  return `--level-${levels.includes(shared) ? shared : 'unknown'}`;
}

export const levelOf = (hit: Hit): string => hit.labels[levelField] ?? hit.attributes?.[levelField] ?? 'unknown';

/** `web#0:17`, as the command line prints it. */
export const placeOf = ({ topic, shard, seq }: Hit): string => `${topic}#${shard}:${seq}`;

export const timeMsOf = (hit: Hit): number => Date.parse(`${hit.time.slice(0, 23)}Z`);

export const bytesOf = (base64: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0));

/** Bytes that are not UTF-8 become U+FFFD. @param lengthMax a long line may be cut anywhere beyond it */
export function lineOf({ line, line_base64: base64 = '' }: Hit, lengthMax = Infinity): string {
  return line?.slice(0, lengthMax + 4) ?? new TextDecoder().decode(bytesOf(base64.slice(0, lengthMax * 8)));
}

// oxlint-disable-next-line no-control-regex -- colour codes begin with ESC
const colorCodes = /\x1b(?:\[[\d;:]*[mK]|\(B|\]8[^\x07\x1b]*(?:\x07|\x1b\\))/g;

export const withoutColorCodes = (text: string): string => text.replace(colorCodes, '');

/** Returns the line as a search sees it, without its colour codes. */
export const shownLineOf = (hit: Hit, lengthMax?: number): string => withoutColorCodes(lineOf(hit, lengthMax));

/** The label that best tells one sender from another. */
export function sourceOf({ labels, topic }: Hit): string {
  const names = ['service_name', 'service', 'app', 'container', 'job', 'host'];
  return names.map((name) => labels[name]).find(Boolean) ?? topic;
}

const fieldsMax = 300;

type Pairs = (readonly [key: string, value: string])[];

/** The arrays and the empty strings are apart, because LogQL's parsers skip them. */
function pairsInLine(hit: Hit): { plain: Pairs; arrays: Pairs; empty: Pairs } {
  const line = lineOf(hit, parsedLengthMax).replace(/^\ufeff/, '');
  const [plain, arrays, empty]: [Pairs, Pairs, Pairs] = [[], [], []];
  const isJson = /^\s*\{/.test(line);
  const pairs = line.length > parsedLengthMax ? [] : isJson ? (jsonPairsOf(line) ?? []) : logfmtPairsOf(line);
  for (const { key, written } of pairs) {
    const hasNoValue = (isJson ? /^(""$|null$|\{|\[\s*\]$)/ : /^(""$|$|[^"]*=)/).test(written);
    if (key.length > nameLengthMax) continue;
    if (written === '""' || written === '') empty.push([key, '']);
    if (hasNoValue) continue;
    (isJson && written.startsWith('[') ? arrays : plain).push([key, unquoted(written)]);
  }
  return { plain: plain.slice(0, fieldsMax), arrays: arrays.slice(0, fieldsMax), empty: empty.slice(0, fieldsMax) };
}

const inLogql = (values: Values = {}): [string, string][] =>
  Object.entries(values).filter(([name]) => isLogqlName(name));

export const labelsOf = (hit: Hit): FieldValue[] => inLogql(hit.labels).map(([name, value]) => ({ name, value }));

/** Attributes, fields of a JSON or logfmt line under the names that `| json` and `| logfmt` give them, and what the query parsed. */
export const fieldsOf = (hit: Hit): FieldValue[] => fieldsWith(hit, pairsInLine(hit).plain);

function fieldsWith(hit: Hit, pairs: Pairs): FieldValue[] {
  const own = new Map(inLogql(hit.attributes));
  const fields = new Map([...own, ...inLogql(hit.parsed)]);
  for (const [key, value] of pairs) {
    const plain = logqlName(key);
    const name = own.has(plain) || Object.hasOwn(hit.labels, plain) ? `${plain}_extracted` : plain;
    if (!fields.has(name)) fields.set(name, value);
  }
  fields.delete(levelField);
  // The error of the user's own stage is matched as a label is: the stages that look into the line drop it.
  const isError = (name: string): boolean => name === '__error__' || name === '__error_details__';
  return [...fields].slice(0, fieldsMax).map(([name, value]) => ({ name, value, isInLine: !isError(name) }));
}

const underSentNames = (values: Values = {}): FieldValue[] =>
  Object.entries(values).flatMap(([name, value]) => (isLogqlName(name) ? [] : [{ name, value, isInLine: true }]));

/** Leaves out each field under a name of LogQL that is there under its sender's name too. */
function withoutAliases(fields: readonly FieldValue[]): FieldValue[] {
  const sent = fields.filter(({ name }) => !isLogqlName(sentName(name)));
  const aliases = new Set(sent.map(({ name, value }) => `${logqlName(sentName(name))}=${value}`));
  return fields.filter(({ name, value }) => !aliases.has(`${name.replace(/_extracted$/, '')}=${value}`));
}

export const shownLabelsOf = (hit: Hit): FieldValue[] =>
  withoutAliases([...labelsOf(hit), ...underSentNames(hit.labels)]);

/** Gives each field the key of the first pair that has its name in LogQL and its value. */
export function withKeys(fields: readonly FieldValue[], pairs: Pairs): FieldValue[] {
  const keys = new Map(pairs.toReversed().map(([key, value]) => [`${logqlName(key)}=${value}`, key]));
  return fields.map((field) => {
    const { name, value } = field;
    const plain = isArrayName(name) ? sentName(name) : name;
    const key = keys.get(`${plain}=${value}`) ?? keys.get(`${plain.replace(/(_extracted)+$/, '')}=${value}`);
    return key === undefined ? field : { ...field, key };
  });
}

/**
 * Answers what `fieldsOf` does, and the arrays. A field has its sender's name if that is not ASCII, or if another field has its
 * name in LogQL.
 */
export function shownFieldsOf(hit: Hit): FieldValue[] {
  const given = [...underSentNames(hit.attributes), ...underSentNames(hit.parsed)];
  const shown = new Set(given.map(({ name }) => name));
  const { plain, arrays } = pairsInLine(hit);
  const pairs = new Map(plain.toReversed());
  const keys = [...pairs.keys()].toReversed();
  const names = keys.map(logqlName);
  const ofLine = keys.flatMap((key, at) => {
    const isHidden = names.indexOf(names[at] as string) < at;
    const collides = isHidden || names.lastIndexOf(names[at] as string) > at;
    const isOdd = isLogqlName(key) ? isHidden : collides || /[^\0-\x7f]/.test(key);
    const name = isLogqlName(key) ? `${key}#2` : key;
    return isOdd && !shown.has(name) ? [{ name, value: pairs.get(key) as string, isInLine: true }] : [];
  });
  // A pipeline may have stored the fields of the line as attributes too.
  const isStored = (key: string, value: string): boolean => hit.attributes?.[logqlName(key)] === value;
  const distinct = fieldsWith(hit, plain).filter(
    ({ name, value }) => !name.endsWith('_extracted') || !isStored(name.replace(/_extracted$/, ''), value),
  );
  const fields = withoutAliases([...distinct, ...given, ...ofLine]).map((field) => {
    const { name, value } = field;
    const isStoredArray = hit.attributes?.[name] === value && !/_extracted$|#\d+$/.test(name) && isArray(value);
    return isStoredArray ? { ...field, name: arrayName(name) } : field;
  });
  const ofArrays = arrays.flatMap(([key, value]) =>
    isStored(key, value) ? [] : [{ name: arrayName(key), value, isInLine: true }],
  );
  return [...withKeys(fields, [...plain, ...arrays]), ...ofArrays];
}

/** Answers the fields whose value is an empty string. A hit lacks such attributes, so they come from the stored pairs. */
export function emptyFieldsOf(hit: Hit, stored: Pairs): FieldValue[] {
  const keys = [...stored, ...pairsInLine(hit).empty].flatMap(([key, value]) => (value === '' ? [key] : []));
  return [...new Set(keys)].map((key) => ({ name: emptyName(key), key, value: '', isInLine: true }));
}

/** Says why a line without a match was found: `{user=Müller} `. It leaves out what the row has a column for. */
export function markedFields(hit: Hit, mark: RegExp | undefined): string {
  if (mark === undefined || mark.test(shownLineOf(hit, parsedLengthMax))) return '';
  const stored = Object.entries({ ...hit.labels, ...hit.attributes }).map(([name, value]) => ({ name, value }));
  const pairs = withoutAliases(stored)
    .filter(({ name, value }) => name !== 'topic' && name !== levelField && value !== sourceOf(hit))
    .map(({ name, value }) => `${name}=${value}`)
    .filter((pair) => mark.test(pair));
  const text = pairs.join(' ');
  return text === '' ? '' : `{${text.length > 120 ? `${text.slice(0, 120)}…` : text}} `;
}

export interface Sampled extends Field {
  /** The name that senders wrote, if they all wrote the same. */
  readonly key?: string | undefined;
  readonly counts: Map<string, number>;
  hits: number;
}

/** The page stands still while it reads the fields of a sample. */
const sampleLengthMax = 2_000_000;

/** Answers the first hits, but fewer of them if their lines are long. */
export function sampleOf(hits: readonly Hit[], countMax: number): Hit[] {
  let length = 0;
  return hits.slice(0, countMax).filter((hit) => (length += lineOf(hit, parsedLengthMax).length) <= sampleLengthMax);
}

/** The most frequent first. */
export function sampled(lists: readonly FieldValue[][]): Sampled[] {
  const byName = new Map<string, Sampled>();
  for (const { name, value, isInLine, key } of lists.flat()) {
    const known = byName.get(name) ?? { name, isInLine, key, counts: new Map<string, number>(), hits: 0 };
    known.counts.set(value, (known.counts.get(value) ?? 0) + 1);
    byName.set(name, { ...known, key: known.key === key ? key : undefined, hits: known.hits + 1 });
  }
  return [...byName.values()].sort((a, b) => b.hits - a.hits);
}

function fieldNamed(hit: Hit, name: string): FieldValue | undefined {
  const among = (fields: FieldValue[]): FieldValue | undefined => fields.find((field) => field.name === name);
  const ofLogql = isLogqlName(name) ? among([...labelsOf(hit), ...fieldsOf(hit)]) : undefined;
  if (ofLogql !== undefined) return ofLogql;
  // A column that was named by hand also shows an array.
  const shown = [...shownLabelsOf(hit), ...shownFieldsOf(hit)];
  return among(shown) ?? shown.find((field) => isArrayName(field.name) && logqlName(sentName(field.name)) === name);
}

/** The list asks for the values of its columns each time that it scrolls. */
const known = new WeakMap<Hit, Map<string, string>>();

/** Answers the value of a label or a field, which is empty if the record lacks it. */
export function valueOf(hit: Hit, name: string): string {
  if (name === levelField) return levelOf(hit);
  const values = known.get(hit) ?? new Map<string, string>();
  const value = values.get(name) ?? fieldNamed(hit, name)?.value ?? '';
  known.set(hit, values.set(name, value));
  return value;
}

/** Answers the name of a field that many records share: its senders' if they agree and it is not that of a label. */
export const titleOf = ({ name, key }: Pick<FieldValue, 'name' | 'key'>): string =>
  key !== undefined && logqlName(key) === name ? key : shownName(name);

/** Answers the headings of these columns for the first hits of a search. */
export function columnTitlesOf(names: readonly string[], hits: readonly Hit[]): string[] {
  const fields = names.length === 0 ? [] : sampled(hits.map(shownFieldsOf));
  return names.map((name) => titleOf(fields.find((field) => field.name === name) ?? { name }));
}
