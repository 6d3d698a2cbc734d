/**
 * Records as the naive evaluator sees them. This folder is the oracle of the tests of search: it looks at every record, and
 * shares no code with src/services/query.
 */

export type Pairs = readonly (readonly [key: string, value: string])[];

export interface NewRecord {
  readonly value: Buffer;
  readonly timestampNanos: bigint | undefined;
  readonly labels: Pairs;
  readonly attributes: Pairs;
}

export interface StoredRecord extends NewRecord {
  readonly topic: string;
  readonly shard: number;
  readonly seq: number;
  readonly timeNanos: bigint;
}

export type FieldKind = 'labels' | 'attributes' | 'parsed';

/** The last line of a query that asks for Loki's answer. */
export const asInLoki = '\n# as in Loki';

/** What the text of a whole query says of names. */
export interface Naming {
  readonly isAsInLoki: boolean;
  readonly uses: (name: string) => boolean;
  readonly selects: (name: string) => boolean;
}

export const anyName: Naming = { isAsInLoki: true, uses: () => true, selects: () => false };

/** Of strings, only templates name `severity_text`, the one name whose use matters. */
export function namingOf(query: string, selector: string): Naming {
  const wordsOf = (text: string): string[] =>
    text.replaceAll(/"(?:[^"\\]|\\.)*"|`[^`]*`/gsu, (string) => (string.includes('{{') ? string : '')).match(/\w+/g) ??
    [];
  const [used, selected] = [wordsOf(query), wordsOf(selector)];
  return {
    isAsInLoki: query.endsWith(asInLoki),
    uses: (name) => used.includes(name),
    selects: (name) => selected.includes(name),
  };
}

/** A record on its way through the stages. */
export class Row {
  readonly record: StoredRecord;
  readonly isAsInLoki: boolean;
  readonly fields = new Map<string, { value: string; kind: FieldKind }>();
  readonly #storedNames: Set<string>;
  /** Implied values, and attributes with a suffix, that a parser may still replace. */
  readonly #yielding = new Set<string>();
  line: Buffer;
  /** Its error is that of a line of JSON which gave fields before it broke off. */
  isPartlyRead = false;

  constructor(record: StoredRecord, naming = anyName) {
    this.record = record;
    this.isAsInLoki = naming.isAsInLoki;
    this.line = record.value;
    this.set('topic', record.topic, 'labels');
    for (const [key, value] of record.labels) this.#add(key, value, 'labels', (name) => name === 'topic');
    for (const [key, value] of record.attributes) {
      this.#add(key, value, 'attributes', (name) => this.fields.get(name)?.kind === 'labels');
    }
    // The random records name a level in no other way.
    const level = /level(?:=|":")(info|warn|error)/.exec(record.value.toString('latin1'))?.[1];
    this.set('detected_level', level ?? 'unknown', 'attributes');
    this.#storedNames = new Set(this.fields.keys());
    for (const name of Object.keys(this.values('attributes')))
      if (name.endsWith('_extracted')) this.#yielding.add(name);
    if (!naming.isAsInLoki) return;
    const labels = this.values('labels');
    const attributes = this.values('attributes');
    const imply = (name: string, value: string | undefined, kind: FieldKind): void => {
      if (value === undefined || this.fields.has(name)) return;
      this.set(name, value, kind);
      (naming.selects(name) ? this.#storedNames : this.#yielding).add(name);
    };
    imply('service_name', labels['app'] ?? labels['job'] ?? 'unknown_service', 'labels');
    const isOtlp = 'scope_name' in attributes;
    if (isOtlp || naming.uses('severity_text')) imply('severity_text', attributes['level'], 'attributes');
    if (isOtlp) for (const name of ['team', 'user']) imply(name, attributes[`scope_${name}`], 'attributes');
  }

  get(name: string): string {
    return this.fields.get(name)?.value ?? '';
  }

  set(name: string, value: string, kind: FieldKind = 'parsed'): void {
    this.#yielding.delete(name);
    if (value === '') this.fields.delete(name);
    else this.fields.set(name, { value, kind });
  }

  /** A parser's finding replaces nothing but a yielding value. */
  extract(key: string, value: string): void {
    this.#add(key, value, 'parsed', (name) => this.#storedNames.has(name));
  }

  fail(error: string, isPartlyRead = false): void {
    if (this.get('__error__') !== '') return;
    this.set('__error__', error);
    this.isPartlyRead = isPartlyRead;
  }

  values(kind?: FieldKind): Record<string, string> {
    const fields = [...this.fields].filter(([, field]) => kind === undefined || field.kind === kind);
    return Object.fromEntries(fields.map(([name, { value }]) => [name, value]));
  }

  #add(key: string, value: string, kind: FieldKind, isTaken: (name: string) => boolean): void {
    let name = [...key].map((character) => (/\w/.test(character) ? character : '_')).join('');
    if (/^\d/.test(name)) name = `_${name}`;
    if (kind === 'attributes' && name === 'topic') name += '_extracted';
    if (isTaken(name)) name += '_extracted';
    if (!this.fields.has(name) || (this.#yielding.has(name) && value !== '')) this.set(name, value, kind);
  }
}

export function inOrder(one: StoredRecord, other: StoredRecord): number {
  return (
    Number(one.timeNanos - other.timeNanos) ||
    Buffer.compare(Buffer.from(one.topic), Buffer.from(other.topic)) ||
    one.shard - other.shard ||
    one.seq - other.seq
  );
}

/** The evaluator knows only what LogQL sees. language/every-value.test.ts checks the fields that a hit has besides. */
export const isSeenByLogql = ({ key }: { readonly key: string }): boolean => /^[a-zA-Z_]\w*(?<!_\d)$/.test(key);

/** Equal for equal labels. */
export function keyOf(labels: Readonly<Record<string, string>>): string {
  return JSON.stringify(Object.entries(labels).sort(([one], [other]) => (one < other ? -1 : 1)));
}
