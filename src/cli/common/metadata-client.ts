import { metadataBlock } from '../../server/api/diagnosis/quorum-findings.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { Finding, LogboomClient } from '../../client/index.js';
import { withClient, type CommonOptions } from './context.js';
import { CommandError } from './failure.js';

/** The errors that a call may get while the metadata group has no leader. */
const leaderlessReasons: ReadonlySet<string> = new Set(['NOT_LEADER', 'LEADERSHIP_LOST', 'DEADLINE_EXCEEDED']);

/** Works like `withClient`. If the metadata cannot change, the error says why, and which nodes to start. */
export function withMetadata<Result>(
  options: CommonOptions,
  action: (client: LogboomClient) => Promise<Result>,
): Promise<Result> {
  return withClient(options, async (client) => {
    try {
      return await action(client);
    } catch (error) {
      if (!isLogboomError(error) || !leaderlessReasons.has(error.reason)) throw error;
      const block = await blockOf(client).catch(() => undefined);
      if (block === undefined) throw error;
      throw new CommandError('NOT_LEADER', block.what, `${block.action} Then run this again.`);
    }
  });
}

async function blockOf({ cluster }: LogboomClient): Promise<Finding | undefined> {
  const [{ nodes }, partitions] = await Promise.all([cluster.describe(), cluster.partitions({ withMetadata: true })]);
  return metadataBlock(nodes, partitions);
}
