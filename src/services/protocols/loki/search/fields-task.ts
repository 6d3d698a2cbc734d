/**
 * Runs in the query pool, and lists the fields of a sample of lines, under the names that `| json` and `| logfmt` give
 * them.
 */
import { parseDurationSeconds, parseLogqlBytes } from '../../../query/for-tasks.js';
import { renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';
import { SampledFields, type Field } from './sampled-fields.js';
import { lokiWarningsOf } from './warnings.js';

export interface FieldsJob extends Messages {
  /** If a name is given, the task lists the values of that field instead of the fields. */
  readonly name: string | undefined;
  readonly limit: number;
  readonly warnings: readonly string[];
}

/** A field has the first type that all of its values fit. */
const types: readonly (readonly [string, (value: string) => boolean])[] = [
  ['boolean', (value) => value === 'true' || value === 'false'],
  ['int', (value) => /^[+-]?\d+$/.test(value)],
  ['float', (value) => /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(value)],
  ['duration', (value) => parseDurationSeconds(value) !== undefined],
  ['bytes', (value) => parseLogqlBytes(value) !== undefined],
];

export const lokiFieldsTask = renderingTask('loki-fields', ({ messages, name, limit, warnings }: FieldsJob) => {
  const sample = new SampledFields(name);
  for (const message of messages) sample.add(message);
  const { fields, isCut } = sample;
  const all = [...(name === undefined ? fields.keys() : (fields.get(name)?.texts() ?? []))].sort();
  const shown = all.slice(0, limit);
  const describe = (label: string): object => {
    const field = fields.get(label) as Field;
    const { parsers, jsonPath } = field;
    const values = field.texts();
    const [type = 'string'] = types.find(([, fits]) => values.every(fits)) ?? [];
    return { label, type, cardinality: values.length, parsers: parsers.length === 0 ? null : parsers, jsonPath };
  };
  return JSON.stringify({
    ...(name === undefined ? { fields: shown.map(describe) } : { values: shown }),
    limit,
    warnings: lokiWarningsOf(
      [],
      ...warnings,
      all.length > limit && `These are the first ${limit} of ${all.length}.`,
      isCut && 'The lines have too many fields or values, so only the newest were looked at.',
    ),
  });
});
