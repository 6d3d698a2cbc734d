/** Reads and writes small JSON files that have a format version and a checksum over their fields. */
import { LogboomError } from '../base/errors.js';
import { readJsonFile, writeJsonFile } from '../base/json-file.js';
import type { Environment } from '../base/ports/environment.js';

type Parts = Pick<Environment, 'disk' | 'crc32'>;

/** The fields of the file, without `crc32`. */
export type ChecksummedFields = Readonly<Record<string, unknown>>;

export interface ChecksummedFormat {
  /** The newest format version that this build reads. */
  readonly versionMax: number;
  /** The advice in the error for a damaged file. */
  readonly advice: string;
}

/**
 * Returns the fields of the file, or undefined if it does not exist.
 *
 * @throws LogboomError DATA_CORRUPT, or DATA_DIRECTORY_MISMATCH for a newer format
 */
export async function readChecksummedJson(
  { disk, crc32 }: Parts,
  file: string,
  { versionMax, advice }: ChecksummedFormat,
): Promise<ChecksummedFields | undefined> {
  const content = await readJsonFile(disk, file, () => damaged(file, 'it is not a JSON object', advice));
  if (content === undefined) return undefined;
  const { crc32: stored, ...fields } = content;
  const { formatVersion: version } = fields;
  // The version is checked first, because a newer format may compute its checksum differently.
  if (typeof version === 'number' && version > versionMax) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `${file} was written in format ${version}, and this build reads up to ${versionMax}: run a newer Logboom on it, ` +
        'or choose another directory (dataDir)',
      { facts: { file, format_version: version, format_version_max: versionMax } },
    );
  }
  if (stored !== checksum(crc32, fields)) throw damaged(file, 'its checksum does not match', advice);
  return fields;
}

/** Replaces the whole file, and resolves when it is durable. */
export async function writeChecksummedJson(
  { disk, crc32 }: Parts,
  file: string,
  fields: ChecksummedFields,
): Promise<void> {
  await writeJsonFile(disk, file, { ...fields, crc32: checksum(crc32, fields) });
}

export function damaged(file: string, problem: string, advice: string): LogboomError {
  return new LogboomError('DATA_CORRUPT', `${file} is damaged: ${problem}. ${advice}`, { facts: { file } });
}

/** The checksum covers the compact JSON of the fields in alphabetical order, so that formatting by hand does no harm. */
function checksum(crc32: Parts['crc32'], fields: ChecksummedFields): string {
  const sorted = Object.keys(fields).toSorted();
  const text = JSON.stringify(sorted.map((name) => [name, fields[name]]));
  return crc32(new TextEncoder().encode(text)).toString(16).padStart(8, '0');
}
