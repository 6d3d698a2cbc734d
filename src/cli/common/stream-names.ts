import type { LogboomClient } from '../../client/index.js';

const namesMax = 10_000;
const waitMs = 2000;

/** Names for a suggestion, which must neither fail nor take long: as many as could be listed in a moment. */
export async function someStreamNames(client: LogboomClient, prefix?: string): Promise<string[]> {
  const names: string[] = [];
  try {
    for await (const { name } of client.streams.list({ prefix, signal: AbortSignal.timeout(waitMs) }))
      if (names.push(name) === namesMax) break;
  } catch {
    // The command itself reports a server that does not answer.
  }
  return names;
}
