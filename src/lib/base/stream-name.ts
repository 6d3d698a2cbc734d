import { LogboomError } from './errors.js';
import { encodeUtf8 } from './bytes.js';
import { requireFeatureLevel, sixthFeatureLevel } from './feature-level.js';
import { shardName, topicOfStream } from './shards.js';

export const streamNameBytesMax: number = 255;

/** Allows letters of any script, combining marks, digits and `. _ - / :`. The first character must be a letter, a digit or `_`. */
const allowedName = /^[\p{L}\p{Nd}_][\p{L}\p{M}\p{Nd}._\-/:]*$/u;

/**
 * Only the leader and clients may call this. Apply does not validate names, because the set of letters depends on the
 * Unicode version of the JavaScript engine.
 *
 * @throws LogboomError STREAM_NAME_INVALID
 */
export function validateStreamName(name: string, bytesMax = streamNameBytesMax): void {
  const bytes = encodeUtf8(name).length;
  if (bytes < 1 || bytes > bytesMax) {
    throw new LogboomError(
      'STREAM_NAME_INVALID',
      `A stream name has 1 to ${bytesMax} bytes of UTF-8; this one has ${bytes}.`,
      {
        facts: { bytes, bytes_max: bytesMax },
      },
    );
  }
  const topic = topicOfStream(name);
  if (topic !== name && allowedName.test(topic)) {
    throw new LogboomError(
      'STREAM_NAME_INVALID',
      `${JSON.stringify(name)} is the name of a shard. Shards are created and deleted with their topic, ` +
        `${JSON.stringify(topic)}: see \`logboom topic\`.`,
      { facts: { name, topic } },
    );
  }
  if (!allowedName.test(name)) {
    throw new LogboomError(
      'STREAM_NAME_INVALID',
      `A stream name consists of letters, digits and . _ - / : and begins with a letter, a digit or _; ${JSON.stringify(name)} does not.`,
      { facts: { name } },
    );
  }
}

/** @throws LogboomError STREAM_NAME_INVALID, also when the name of the last shard would be too long */
export function validateTopicName(name: string, shards: number): void {
  validateStreamName(name);
  const suffix = shardName('', shards - 1);
  const bytes = encodeUtf8(name).length;
  const bytesMax = streamNameBytesMax - suffix.length;
  if (bytes <= bytesMax) return;
  throw new LogboomError(
    'STREAM_NAME_INVALID',
    `The name of a topic of ${shards} shards has at most ${bytesMax} bytes, to leave room for ${suffix}; this one has ${bytes}.`,
    { facts: { bytes, bytes_max: bytesMax } },
  );
}

/** Earlier releases refuse a name that begins with `_`, also in a read. @throws LogboomError FEATURE_LEVEL_UNSUPPORTED */
export function requireNameLevel(name: string, level: number): void {
  if (name.startsWith('_')) requireFeatureLevel('a name that begins with _', sixthFeatureLevel, level);
}
