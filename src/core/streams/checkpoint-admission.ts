/** The leader's checks of a checkpoint change. Apply checks its version and the checkpoint's total size. */
import { invalidField, LogboomError } from '../../lib/base/errors.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import { ProtobufError } from '../../lib/base/protobuf.js';
import type { VerifiedCheckpointChange } from './commands/commands.js';
import { checkpointLimitsOf, type StreamsLimits } from './common/limits.js';
import { parseCheckpointChange, type ParsedChange } from './format/checkpoint-change.js';

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * @param encoded a CheckpointChange message
 * @param payloadBytes the stored size of the records that come with it
 * @throws LogboomError INVALID_ARGUMENT, CHECKPOINT_TOO_LARGE
 */
export function verifyCheckpointChange(
  encoded: Uint8Array,
  payloadBytes: number,
  tools: { readonly crc32: Crc32; readonly limits: StreamsLimits },
): VerifiedCheckpointChange {
  const limits = checkpointLimitsOf(tools.limits);
  const bytes = encoded.length + payloadBytes;
  const { batchBytesMax } = tools.limits;
  if (bytes > batchBytesMax)
    throw tooLarge(`The change and its records have ${bytes} bytes`, 'batch_bytes', batchBytesMax);
  const { version, entries } = parse(encoded, limits.changeEntries);
  if (entries.length > limits.changeEntries) {
    throw tooLarge('The change names too many entries', 'change_entries', limits.changeEntries);
  }
  if (version === 0) throw invalid('its version is 0, but versions start at 1');
  const keys = new Set<string>();
  for (const { key, value } of entries) {
    if (key.length > limits.keyBytes) throw tooLarge(`A key has ${key.length} bytes`, 'key_bytes', limits.keyBytes);
    const text = keyText(key);
    if (value !== undefined && value.length > limits.valueBytes) {
      throw tooLarge(
        `The value of ${JSON.stringify(text)} has ${value.length} bytes`,
        'value_bytes',
        limits.valueBytes,
      );
    }
    if (keys.has(text)) throw invalid(`it names the key ${JSON.stringify(text)} twice`);
    keys.add(text);
  }
  return { version, crc: tools.crc32(encoded), entriesMax: limits.entries, bytesMax: limits.bytes, encoded };
}

function parse(encoded: Uint8Array, entriesMax: number): ParsedChange {
  try {
    return parseCheckpointChange(encoded, entriesMax);
  } catch (error) {
    throw error instanceof ProtobufError ? invalid(error.message) : error;
  }
}

function keyText(key: Uint8Array): string {
  let text: string;
  try {
    text = utf8.decode(key);
  } catch {
    throw invalid('a key is not UTF-8');
  }
  if (text === '') throw invalid('a key is empty');
  // Some decoders drop a byte order mark, so the producer would read back a different key.
  if (text.startsWith('\ufeff')) throw invalid('a key begins with a byte order mark');
  return text;
}

const invalid = (problem: string): LogboomError =>
  invalidField('checkpoint', `The change of the checkpoint is not valid: ${problem}.`);

const tooLarge = (what: string, limit: string, max: number): LogboomError =>
  new LogboomError('CHECKPOINT_TOO_LARGE', `${what}, the limit is ${max}; split it.`, { facts: { limit, max } });
