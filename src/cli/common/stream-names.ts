import type { LogboomError } from '../../lib/base/errors.js';
import { shardIndexOf } from '../../lib/base/shards.js';
import type { LogboomClient } from '../../client/index.js';
import { nearestName } from '../../lib/base/suggest.js';

const namesMax = 10_000;
const waitMs = 2000;

/** Names for a suggestion, which must neither fail nor take long: as many as could be listed in a moment. */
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

/** Any consumer may name a group as it likes, and a shell puts a completion on the command line as it is: so only plain names. */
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

/** A hint with the name that was probably meant, for an error that says that there is none of this name. */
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
