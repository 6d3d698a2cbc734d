import { meantName } from '../common/meant-name.js';
import { Warnings } from '../common/warnings.js';
import type { RecordFields } from './batch-buffer.js';

const stored: ReadonlySet<string> = new Set<keyof RecordFields>(['value', 'timestampNanos', 'attributes', 'labels']);

/** Warns once for each field of a record that is not stored. It is no error, because released clients took such records. */
export class IgnoredFields {
  readonly #warnings: Warnings;

  constructor(warn: (message: string) => void) {
    this.#warnings = new Warnings(warn, 20);
  }

  /** @param stream the stream that takes the record whatever its key, or undefined if the key has chosen the shard */
  check(record: unknown, stream: string | undefined): void {
    if (typeof record !== 'object' || record === null || ArrayBuffer.isView(record)) return;
    const fields = record as Readonly<Record<string, unknown>>;
    // A record without a value is refused.
    if (fields['value'] === undefined) return;
    for (const name in fields) {
      if (stored.has(name) || (name === 'key' && stream === undefined)) continue;
      if (name !== 'key' && (typeof fields[name] === 'function' || isOfClass(record))) continue;
      if (fields[name] === undefined) continue;
      this.#warnings.once(name, () =>
        name === 'key'
          ? `append() ignores keys, and sends all records to the stream ${stream}: use topicAppender()`
          : `the field ${JSON.stringify(name.slice(0, 100))} of a record is not stored: ${adviceFor(name)}`,
      );
    }
  }

  /** A number is no mistake, because `map` and `forEach` pass an index. */
  checkSecondArgument(given: unknown): void {
    if (typeof given === 'number') return;
    this.#warnings.once(
      'second argument',
      () =>
        "an appender's append() ignores its second argument: put fields into the record, and give options to appender() or client.append()",
    );
  }
}

/** An instance, such as a record that was read, has fields for its own purposes. Jest has an `Object` of its own. */
function isOfClass(record: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(record);
  return prototype !== null && Object.getPrototypeOf(prototype) !== null;
}

function adviceFor(name: string): string {
  const meant = meantName(name, [...stored]);
  return meant === undefined ? 'put it into value, attributes or labels' : `did you mean ${meant}?`;
}
