/** The node of the fixtures `forked-*`: its settings, its records, and the state that its clients see. */
import { hash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { fixtureSettings, lineOf, recordsOf, withRepository } from './contents.js';

export interface RecordedForked {
  /** The fork's prefix in the repository. */
  readonly history: string;
  /** The results of `readForked` at the last snapshot, and at the end. */
  readonly inRepository: ForkedState;
  readonly inDirectory: ForkedState;
}

export interface ForkedState {
  readonly topics: Readonly<Record<string, { count: number; sha256: string; lostSeqs: number[] }>>;
  readonly givenUp: readonly object[];
}

/** Each batch becomes a segment, and those that have left the disk are not merged. */
export const forkedSettings = (repository: string) => ({
  ...fixtureSettings,
  ...withRepository(repository),
  partitions: 1,
  trim: { delayMs: 0, marginEntries: 0 },
  sealing: { segmentBatches: 1, intervalMs: 20, mergeIntervalMs: 50, mergeFetchesPerHour: 0 },
});

/** So many segments of one size are merged. */
export const mergedSegments = 8;

export const traceAt = (seq: number): string => hash('md5', `${seq}`);

/** These lines have the same length, and a value for each kind of key in the index. */
export const lineAt = (seq: number): string =>
  JSON.stringify({
    user: `u${1000 + seq}`,
    ms: 1000.5 + seq,
    trace: traceAt(seq),
    msg: seq === 2 ? 'OOMKilled' : 'completed',
  });

/** Appends batches of one line, and waits until they are sealed. */
export async function appendSegments(client: LogboomClient, topic: string, count: number): Promise<void> {
  const { nextSeq } = await client.streams.get(topic);
  for (let seq = nextSeq; seq < nextSeq + count; seq++)
    await client.append(topic, [lineAt(seq)], { codec: 'none', producer: { id: 'shop', firstRecordNumber: seq } });
  await expect.poll(() => client.streams.get(topic)).toMatchObject({ sealedRecords: nextSeq + count });
}

export async function readForked(client: LogboomClient): Promise<ForkedState> {
  const topics: Record<string, ForkedState['topics'][string]> = {};
  for await (const { name } of client.streams.list()) {
    const records = await recordsOf(client, name);
    const lostSeqs = records.filter(({ lost }) => lost).map(({ seq }) => seq);
    topics[name] = { count: records.length, sha256: hash('sha256', records.map(lineOf).join('\n')), lostSeqs };
  }
  return { topics, givenUp: (await client.cluster.giveUpSegments(1, { dryRun: true })).givenUpBefore };
}

/** Reads the partition's newest manifest or claim, whose name sorts first. */
export function newestObject(
  repository: string,
  history: string,
  kind: 'manifests' | 'claims',
): Record<string, unknown> {
  const directory = path.join(repository, history, '1', kind);
  const [name = ''] = readdirSync(directory)
    .filter((file) => file.endsWith('.json'))
    .toSorted();
  return JSON.parse(readFileSync(path.join(directory, name), 'utf8')) as Record<string, unknown>;
}
