/** Checks the definition of a request, and fills in its defaults. */
import { mib } from '../../../lib/base/units.js';
import { invalid, requireTopicName, requireWithin } from '../../groups/table/limits.js';
import type { ExportDefinition } from '../../../lib/proto/generated/logboom/v1/exports.js';
import type { Definition } from '../common/state.js';
import { compressionsOf } from '../files/types.js';

export type RequestedExport = Omit<Definition, 'id' | 'markerId' | 'createdUnixMs' | 'tableEpoch'>;

const defaults = { fileBytes: 64 * mib, fileAgeMs: 5 * 60_000, holdBytes: 1024 * mib };
/** The definition is sent to the shards' leaders every second. */
const textBytesMax = 8 * 1024;

/** The first of `choices` is the default. */
function oneOf<Choice extends string>(field: string, given: string, choices: readonly Choice[]): Choice {
  const choice = given === '' ? choices[0] : choices.find((each) => each === given);
  if (choice === undefined) throw invalid(field, `must be one of ${choices.join(', ')}`);
  return choice;
}

/** @throws LogboomError INVALID_ARGUMENT, STREAM_NAME_INVALID */
export function requestedExportOf(given: ExportDefinition): RequestedExport {
  const { name, topic, location, filter, columns, rawCsv } = given;
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/.test(name))
    throw invalid('name', 'must be 1 to 128 of A-Z a-z 0-9 . _ -, with a letter or digit first');
  requireTopicName(topic);
  const format = oneOf('format', given.format, ['parquet', 'csv', 'json'] as const);
  const compression = oneOf('compression', given.compression, compressionsOf[format]);
  const partitionBy = oneOf('partition_by', given.partitionBy, ['hour', 'day'] as const);
  if (rawCsv && format !== 'csv') throw invalid('raw_csv', 'is only for the format csv');
  if (Buffer.byteLength(filter) > textBytesMax) throw invalid('filter', `has at most ${textBytesMax} bytes`);
  if (Buffer.byteLength(columns.join(',')) > textBytesMax)
    throw invalid('columns', `have at most ${textBytesMax} bytes together`);
  const fileBytes = given.fileBytes || defaults.fileBytes;
  const fileAgeMs = given.fileAgeMs || defaults.fileAgeMs;
  const holdBytes = given.holdBytes ?? defaults.holdBytes;
  requireWithin('file_bytes', fileBytes, 1024, 1024 * mib);
  requireWithin('file_age_ms', fileAgeMs, 1000, 24 * 3_600_000);
  requireWithin('hold_bytes', holdBytes, 0, Number.MAX_SAFE_INTEGER);
  const spec = { format, compression, filter, fields: [...columns], allowsFormulas: rawCsv, partitionBy };
  return { name, topic, location, spec, fileBytes, fileAgeMs, holdBytes, isPaused: false };
}

export function definitionMessage(definition: Definition): ExportDefinition {
  const { name, topic, location, fileBytes, fileAgeMs, holdBytes } = definition;
  const { fields, allowsFormulas, ...spec } = definition.spec;
  return {
    name,
    topic,
    location,
    ...spec,
    columns: [...fields],
    rawCsv: allowsFormulas,
    fileBytes,
    fileAgeMs,
    holdBytes,
  };
}
