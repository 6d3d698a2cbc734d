/** A node with a repository and the topic `web`, and what the tests of recovery do with it. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'vitest';
import type { LogboomClient, LogRecord } from '../../../src/client/index.js';
import { runHere } from '../../cli/command-runner.js';
import { startLocalNode, type LocalNode } from '../../integration/support/local-node.js';
import type { Settings } from '../../integration/support/server-process.js';
import { smallSettings } from '../../integration/support/small-settings.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';

export interface Site extends LocalNode {
  /** Takes snapshots, and returns a time that lies between them and whatever follows. */
  readonly snapshot: () => Promise<number>;
  /** Runs `topic recover web`, checks its exit code, and returns its output. */
  readonly recover: (code: number, beforeMs: number, ...flags: string[]) => Promise<string>;
  readonly texts: (stream?: string) => Promise<string>;
  readonly objects: (folder: string) => string[];
}

export const sealsPairs = { sealing: { merge: false, segmentBatches: 2, intervalMs: 20 } };

export async function startSite(more: Settings = {}, partitions = 1): Promise<Site> {
  const repository = temporaryDirectory();
  const local = await startLocalNode(temporaryDirectory(), {
    ...smallSettings,
    partitions,
    retention: { checkIntervalMs: 100 },
    trim: { delayMs: 0, marginEntries: 0 },
    snapshots: { repository, maxAgeMs: '1h' },
    ...more,
  });
  const { client, node } = local;
  await client.topics.create('web');
  return {
    ...local,
    async snapshot() {
      for (let id = 1; id <= partitions; id += 1) await client.cluster.createSnapshot(id);
      return moment();
    },
    async recover(code, beforeMs, ...flags) {
      const args = ['topic', 'recover', 'web', '--before', new Date(beforeMs).toISOString(), ...flags];
      const result = await runHere([...args, '--address', node.addresses.grpc]);
      expect(result.code, result.text + result.errors).toBe(code);
      return result.text + result.errors;
    },
    texts: async (stream = 'web') => (await recordsOf(client, stream)).map(({ text }) => text).join(''),
    objects: (folder) =>
      readdirSync(repository, { recursive: true, encoding: 'utf8' })
        .filter((name) => name.includes(`/1/${folder}/`))
        .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
        .map((name) => path.join(repository, name)),
  };
}

export async function moment(): Promise<number> {
  await setTimeout(3);
  return setTimeout(3, Date.now());
}

export async function recordsOf(client: LogboomClient, stream: string): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  for await (const record of client.read(stream)) records.push(record);
  return records;
}

export async function write(client: LogboomClient, letters: string, stream = 'web'): Promise<void> {
  for (const letter of letters) await client.append(stream, [letter]);
}

export const sealed = (client: LogboomClient, count: number): Promise<void> =>
  expect.poll(async () => (await client.streams.get('web')).sealedRecords).toBeGreaterThanOrEqual(count);
export const erasuresEnd = (client: LogboomClient): Promise<void> =>
  expect.poll(async () => (await client.erasures.list()).filter(({ state }) => state !== 'done')).toEqual([]);
export const suggestedIn = (output: string): number => Date.parse(/--before (\S+Z)/.exec(output)?.[1] ?? '');
