/** What a field's values are good for. */
import type { FieldValue } from '../hits.js';

/** These are the conversions of LogQL's `unwrap`. */
export type Unit = 'number' | 'duration' | 'bytes';

const forms: readonly (readonly [Unit, RegExp])[] = [
  ['number', /^-?\d{1,15}(\.\d+)?(e[-+]?\d{1,2})?$/i],
  ['duration', /^(\d+(\.\d+)?(ns|us|µs|ms|s|m|h))+$/],
  ['bytes', /^\d+(\.\d+)? ?([kmgtpe]i?)?b$/i],
];

/** Answers the unit of at least half of the values. The others may be placeholders, such as `-`. */
export function unitOf(values: readonly string[]): Unit | undefined {
  const needed = Math.max(1, values.length / 2);
  return forms.find(
    ([, form]) => values.filter((value) => value.length < 40 && form.test(value)).length >= needed,
  )?.[0];
}

/** An id of zeros means that there is no trace. */
export function traceIdOf(fields: readonly FieldValue[]): string | undefined {
  return fields
    .map(({ name, value }) =>
      /traceparent$/i.test(name) ? value.split('-')[1] : /trace_?id$/i.test(name) ? value : undefined,
    )
    .find((id) => id !== undefined && /^[ -~]{1,200}$/.test(id) && /[1-9a-z]/i.test(id));
}
