/** Stores salvaged records in a topic or a file. They are durable when a function returns. */
import { existsSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import type { LogboomClient, LogRecord, RecordAttribute } from '../../../client/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { toJsonLine } from '../../common/context.js';
import { CommandError } from '../../common/failure.js';
import { recordJson } from '../../output/record-output.js';

export interface SalvagedPage {
  readonly stream: string;
  /** Names a run of consecutive records. A repeated salvage finds the same name, and the same numbers in the run. */
  readonly run: string;
  readonly firstNumber: number;
  readonly records: readonly LogRecord[];
}

/** Each run has a producer of its own, whose position says how much an earlier attempt has stored. */
export async function saveToTopic(
  client: LogboomClient,
  topic: string,
  pages: AsyncIterable<SalvagedPage>,
  signal: AbortSignal,
): Promise<void> {
  await client.topics.ensure(topic, { signal });
  for await (const { stream, run, firstNumber, records } of pages) {
    const appender = await client.appender(topic, { producer: { id: `salvage-${run}` }, signal });
    for (const record of records.slice(appender.nextRecordNumber - firstNumber)) {
      while (appender.full) await appender.ready();
      try {
        appender.enqueue({
          value: record.value,
          // A record without a time of its own is searched by its append time, which would now be another.
          timestampNanos: record.timestampNanos ?? BigInt(record.appendTimeMs) * 1_000_000n,
          labels: { ...objectOf(record.labels), salvaged_from: topicOfStream(stream) },
          attributes: objectOf(record.ownAttributes),
        });
      } catch (error) {
        const isTooLarge = isLogboomError(error, 'RECORD_TOO_LARGE') || isLogboomError(error, 'ATTRIBUTES_TOO_LARGE');
        throw isTooLarge ? unfitForTopic(error.message) : error;
      }
    }
    await appender.close();
  }
}

/** The file gets its name only when it is complete. An existing one may be the only copy of an earlier salvage. */
export async function saveToFile(file: string, pages: AsyncIterable<SalvagedPage>): Promise<void> {
  if (existsSync(file)) throw new CommandError('INVALID_ARGUMENT', `${file} exists already`, 'Name a new file.');
  const partial = `${file}.${process.pid}.part`;
  const handle = await open(partial, 'wx', 0o600);
  try {
    for await (const { stream, records } of pages) {
      const topic = topicOfStream(stream);
      await handle.appendFile(records.map((record) => toJsonLine({ topic, ...recordJson(record) })).join(''));
    }
    await handle.sync();
    await rename(partial, file);
  } finally {
    await handle.close();
    await rm(partial, { force: true });
  }
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return;
  const folder = await open(path.dirname(file));
  await folder.sync().finally(() => folder.close());
}

function objectOf(fields: readonly RecordAttribute[]): Record<string, string> {
  const object = Object.fromEntries(fields.map(({ key, value }) => [key, value]));
  if (Object.keys(object).length < fields.length) throw unfitForTopic('it repeats the key of a label or an attribute');
  return object;
}

const unfitForTopic = (why: string): CommandError =>
  new CommandError('INVALID_ARGUMENT', `a record cannot be appended whole: ${why}`, 'Save the records with --file.');
