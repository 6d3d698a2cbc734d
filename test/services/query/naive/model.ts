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

/** A record on its way through the stages. */
export class Row {
  readonly record: StoredRecord;
  readonly fields = new Map<string, { value: string; kind: FieldKind }>();
  readonly #storedNames: ReadonlySet<string>;
  line: Buffer;

  constructor(record: StoredRecord) {
    this.record = record;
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
  }

  get(name: string): string {
    return this.fields.get(name)?.value ?? '';
  }

  set(name: string, value: string, kind: FieldKind = 'parsed'): void {
    if (value === '') this.fields.delete(name);
    else this.fields.set(name, { value, kind });
  }

  /** A parser's finding replaces nothing. */
  extract(key: string, value: string): void {
    this.#add(key, value, 'parsed', (name) => this.#storedNames.has(name));
  }

  fail(error: string): void {
    if (this.get('__error__') === '') this.set('__error__', error);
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
    if (!this.fields.has(name)) this.set(name, value, kind);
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

/** Equal for equal labels. */
export function keyOf(labels: Readonly<Record<string, string>>): string {
  return JSON.stringify(Object.entries(labels).sort(([one], [other]) => (one < other ? -1 : 1)));
}
