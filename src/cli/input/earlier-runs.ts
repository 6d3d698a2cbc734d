/**
 * Remembers the producers that have appended input without a position, such as a pipe. The server cannot tell an expired
 * producer from a new one, so only this note shows that a run may repeat lines.
 */
import { createHash, randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { LogboomClient, StreamInfo } from '../../client/index.js';

export interface EarlierRuns {
  readonly haveAppended: boolean;
  /** Never rejects, because the note serves only a warning. For the same reason, runs at the same time may lose one. */
  readonly noteAppended: () => Promise<void>;
}

/** A script may give each of its runs a new producer id. */
const producersMax = 4096;

export async function earlierRunsOf(
  client: LogboomClient,
  { name, epoch }: StreamInfo,
  { producer, directory, signal }: { producer: string; directory: string; signal: AbortSignal },
): Promise<EarlierRuns> {
  const { clusterId } = await client.cluster.describe({ signal });
  const key = createHash('sha256')
    .update(JSON.stringify([clusterId, name, epoch, producer]))
    .digest('base64url');
  const file = path.join(directory, 'piped-producers');
  const load = async (): Promise<string[]> => (await readFile(file, 'utf8').catch(() => '')).split('\n');
  const temporary = `${file}.${randomUUID()}`;
  const save = async (): Promise<void> => {
    const keys = await load();
    if (keys.at(-1) === key) return;
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await writeFile(temporary, [...keys.filter((other) => other !== key), key].slice(-producersMax).join('\n'));
    await rename(temporary, file);
  };
  return {
    haveAppended: (await load()).includes(key),
    noteAppended: () => save().catch(() => rm(temporary, { force: true }).catch(() => {})),
  };
}
