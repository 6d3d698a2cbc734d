import type { LogboomError } from '../../lib/base/errors.js';
import { shardIndexOf } from '../../lib/base/shards.js';
import type { LogboomClient } from '../../client/index.js';
import { nearestName } from '../../lib/base/suggest.js';

const namesMax = 10_000;
const waitMs = 2000;

/** Returns the names that can be listed within `waitMs`, because a suggestion must neither fail nor take long. */
async function someNames(list: (signal: AbortSignal) => AsyncIterable<{ readonly name: string }>): Promise<string[]> {
  const names: string[] = [];
  try {
    for await (const { name } of list(AbortSignal.timeout(waitMs))) if (names.push(name) === namesMax) break;
  } catch {
    // The command itself reports a server that does not answer.
  }
  return names;
}

export function someStreamNames(client: LogboomClient, prefix?: string): Promise<string[]> {
  return someNames((signal) => client.streams.list({ prefix, signal }));
}

/** Returns only plain names, because any consumer can choose a group's name, and a shell inserts completions unescaped. */
export async function someGroupNames(client: LogboomClient): Promise<string[]> {
  return (await someNames((signal) => client.groups.list({ signal }))).filter((name) => /^\w[\w./:-]*$/.test(name));
}

export function someExportNames(client: LogboomClient): Promise<string[]> {
  return someNames(async function* (signal) {
    yield* await client.exports.list({ signal });
  });
}

export async function someTopicNames(client: LogboomClient, prefix?: string): Promise<string[]> {
  return (await someStreamNames(client, prefix)).filter((name) => shardIndexOf(name) === 0);
}

/** Returns a "Did you mean" hint for STREAM_NOT_FOUND, if a similar name exists. */
export async function suggestName(
  client: LogboomClient,
  { reason, facts }: LogboomError,
  noun: 'stream' | 'topic',
): Promise<string | undefined> {
  if (reason !== 'STREAM_NOT_FOUND' || !('stream' in facts) || 'deleting_epoch' in facts) return undefined;
  const names = await (noun === 'stream' ? someStreamNames : someTopicNames)(client);
  const meant = nearestName(String(facts['stream']), names);
  return meant === undefined ? undefined : `Did you mean ${meant}? See \`logboom ${noun} list\`.`;
}

export async function suggestGroupName(client: LogboomClient, group: string): Promise<string | undefined> {
  const meant = nearestName(group, await someGroupNames(client));
  return meant === undefined ? undefined : `Did you mean ${meant}? See \`logboom group list\`.`;
}
