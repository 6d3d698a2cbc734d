/**
 * Names that Loki stores and Logboom derives from a record's stored fields: `service_name`, and Loki's names for the
 * fields of OTLP.
 *
 * These names exist only in Loki mode. Any other query sees what was stored, so `{service_name=""}` finds the records
 * without one.
 */
import { isLokiMode, withoutMode } from '../common/modes.js';
import { rememberingLast, type Labels, type RecordView } from '../common/records.js';
import { serviceLabel, serviceOf } from '../common/service-name.js';
import type { LogQuery } from '../common/syntax.js';
import { tokenize } from '../logql/tokens.js';
import { detectedLevelLabel } from './detected-level.js';
import { extractedSuffix, isErrorLabel, type StageFields } from './stage.js';

/**
 * The attributes in which the OTLP listener stores each field. The listener uses the first name if the record has its
 * own attribute with the second.
 */
const storedAs: ReadonlyMap<string, readonly string[]> = new Map([
  ['severity_text', ['otel_level', 'level']],
  ['observed_timestamp', ['otel_observed_time_unix_nano', 'observed_time_unix_nano']],
]);

const scopePrefix = 'scope_';
/** These attributes describe the scope itself, and have the same names in Loki. */
const scopeFields = ['scope_name', 'scope_version', 'scope_schema_url', 'scope_dropped_attributes_count'];
const otlpSigns = [...scopeFields, 'severity_number', 'observed_time_unix_nano'];

const isOtlp = (attributes: Labels): boolean => otlpSigns.some((name) => attributes.has(name));
const serviceOfLast = rememberingLast(serviceOf);

/** Whether a record can have this name although it stores neither the name nor `scopeAttributeOf(name)`. */
export const isDerived = (name: string): boolean => name === serviceLabel || storedAs.has(name);

/** Returns the attribute in which OTLP's listener stores the scope's attribute of this name. */
export function scopeAttributeOf(name: string): string | undefined {
  const attribute = scopePrefix + name;
  const isReserved = scopeFields.includes(attribute) || name === detectedLevelLabel || isErrorLabel(name);
  return isReserved || isDerived(name) || !/^\D/.test(name) ? undefined : attribute;
}

const knownNames = new Map<string, ReadonlySet<string>>();
const knownQueriesMax = 32;

/**
 * Returns every word of the query that may be a label name. The result is cached, because each task asks
 * for it.
 */
export function labelNamesIn(text: string): ReadonlySet<string> {
  const known = knownNames.get(text);
  if (known !== undefined) return known;
  const tokens = tokenize(withoutMode(text));
  const replacesLabels = tokens.some((token) => token.text.toLowerCase() === 'label_replace');
  const names = new Set(
    tokens.flatMap((token) => {
      if (token.kind !== 'string') return token.kind === 'word' ? [token.text] : [];
      return replacesLabels || token.value.includes('{{') ? (token.value.match(/\w+/g) ?? []) : [];
    }),
  );
  if (knownNames.size === knownQueriesMax) knownNames.clear();
  knownNames.set(text, names);
  return names;
}

/** Returns undefined outside Loki mode. */
export function impliedNamesOf(text: string, selector: LogQuery['selector'] = []): ImpliedNames | undefined {
  return isLokiMode(text) ? new ImpliedNames(labelNamesIn(text), selector) : undefined;
}

/** Derives implied values. The methods apply only to names that the record does not store. */
export class ImpliedNames {
  readonly #names: ReadonlySet<string>;
  readonly #firm: ReadonlySet<string>;
  /** A cache of the attributes from which each name may be derived. */
  readonly #sources = new Map<string, readonly string[]>();

  constructor(used: ReadonlySet<string>, selector: LogQuery['selector']) {
    const extracted = [...used].filter((name) => name.endsWith(extractedSuffix));
    const displaced = extracted.map((name) => name.slice(0, -extractedSuffix.length));
    this.#firm = new Set([...selector.map(({ name }) => name), ...displaced]);
    this.#names = new Set([...used, ...displaced]);
  }

  /**
   * Whether the implied name is treated as a stored one, which holds if the query selects by it or uses it with
   * `_extracted`. Otherwise a parser replaces the implied value, so that a field of the line keeps its own name.
   */
  isFirm(name: string): boolean {
    return this.#firm.has(name);
  }

  /** Returns '' if the record implies no value. */
  of(record: RecordView, name: string): string {
    if (name === serviceLabel) return serviceOfLast(record.labels);
    const attributes = record.attributes();
    if (attributes.size === 0) return '';
    for (const source of this.#sourcesOf(name)) {
      const value = attributes.get(source);
      if (value === undefined) continue;
      // A severity may be the only sign that a record came from OTLP.
      return (this.#names.has(name) && storedAs.has(name)) || isOtlp(attributes) ? value : '';
    }
    return '';
  }

  /** Returns the value that all records with these labels imply, or undefined if it depends on their attributes. */
  ofSource(labels: Labels, name: string, mayHaveAttribute: (name: string) => boolean): string | undefined {
    if (name === serviceLabel) return serviceOfLast(labels);
    return this.#sourcesOf(name).some(mayHaveAttribute) ? undefined : '';
  }

  /** Returns all names that `addTo` can give a record whose attributes are among these. */
  namesBeside(attributeNames: readonly string[]): string[] {
    const scoped = attributeNames.filter((name) => name.startsWith(scopePrefix));
    return [serviceLabel, ...storedAs.keys(), ...scoped.map((name) => name.slice(scopePrefix.length))];
  }

  addTo({ labels, attributes }: StageFields, record: RecordView): void {
    const add = (to: Map<string, string>, name: string): void => {
      const value = labels.has(name) || attributes.has(name) ? '' : this.of(record, name);
      if (value !== '') to.set(name, value);
    };
    add(labels, serviceLabel);
    const stored = record.attributes();
    if (stored.size === 0) return;
    for (const name of storedAs.keys()) add(attributes, name);
    for (const name of stored.keys()) if (name.startsWith(scopePrefix)) add(attributes, name.slice(scopePrefix.length));
  }

  #sourcesOf(name: string): readonly string[] {
    let sources = this.#sources.get(name);
    if (sources !== undefined) return sources;
    const scoped = scopeAttributeOf(name);
    sources = storedAs.get(name) ?? (scoped === undefined ? [] : [scoped]);
    // Other names are not cached, because they come from records and their number is unbounded.
    if (this.#names.has(name) || storedAs.has(name)) this.#sources.set(name, sources);
    return sources;
  }
}
