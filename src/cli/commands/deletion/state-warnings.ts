/** Warns of a deletion by hand that can leave a replicated state unable to start. */
import { stateStreamOf } from '../../../lib/base/shards.js';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import { listWaitMs } from './last-snapshots.js';

export async function stateWarnings(
  client: LogboomClient,
  shards: readonly StreamInfo[],
  signal: AbortSignal,
): Promise<string[]> {
  const streams = shards.filter(({ shardCount }) => shardCount === 1);
  return (await Promise.all(streams.map(({ name }) => warningsOf(client, name, signal)))).flat();
}

async function warningsOf(client: LogboomClient, name: string, signal: AbortSignal): Promise<string[]> {
  const state = stateStreamOf(name);
  if (state !== undefined)
    return [`${name} has the snapshots of the replicated state ${state}, which needs the newest once it has trimmed`];
  // The list needs every partition, and a deletion must not.
  if (!(await hasSnapshots(client, name, signal).catch(() => false))) return [];
  return [`${name} holds a replicated state, which cannot start if records after its newest snapshot are gone`];
}

async function hasSnapshots(client: LogboomClient, name: string, signal: AbortSignal): Promise<boolean> {
  for await (const stream of client.streams.list({ prefix: `${name}.`, signal, deadlineMs: listWaitMs }))
    if (stateStreamOf(stream.name) === name) return true;
  return false;
}
