/** The flags that give a token or a role its rights, and the words that describe them. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { Rights as GivenRights } from '../../client/index.js';
import { agentLogTopic, ledgerTopic } from '../../lib/base/shards.js';
import { formatRate } from '../../lib/base/units.js';
import type { Rights } from '../../server/auth/tokens-file.js';
import { positiveArgument, rateArgument } from '../common/context.js';
import { UsageError } from '../common/failure.js';

export const rightsHelp = `
A grant is RIGHTS:STREAMS. The rights are append, read, admin (create, change
and delete streams) and erase (single records). In stream names, * matches any
characters. The rights for --cluster are read (view nodes and partitions), admin,
pipelines (manage what agents collect), alerts (manage alerting rules) and access
(manage tokens, roles and users). --agent and --agent-group are for agents; both
add the right to append to the loss ledger and to the topic of their own logs.
`;

interface Grant {
  readonly streams: readonly string[];
  readonly rights: readonly string[];
}

export interface RightsOptions {
  readonly grant: readonly Grant[];
  readonly cluster?: string;
  readonly agent?: readonly string[];
  readonly agentGroup?: readonly string[];
  readonly rateLimit?: number;
  readonly concurrentQueries?: number;
}

export function withRightsOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--grant <rights:streams>', 'rights on streams; can be repeated')
        .argParser(grantArgument)
        .default([], 'none'),
    )
    .option('--cluster <rights>', 'rights on the cluster: read, admin, pipelines, alerts, access')
    .option('--agent <topics>', 'for an agent that appends to these topics', listArgument)
    .option('--agent-group <groups>', 'for an agent that gets the pipelines of these groups', listArgument)
    .option('--rate-limit <rate>', 'what it may append on each node, such as 5MB/s', rateArgument)
    .option('--concurrent-queries <count>', 'queries that it may have running on each node', positiveArgument);
}

/** Parses a grant such as `read,append:web-*,app-*`. */
function grantArgument(text: string, before: readonly Grant[]): readonly Grant[] {
  const colon = text.indexOf(':');
  if (colon < 1) throw new InvalidArgumentError('it is not RIGHTS:STREAMS, such as read,append:web-*');
  return [...before, { streams: wordsOf(text.slice(colon + 1)), rights: wordsOf(text.slice(0, colon)) }];
}

const wordsOf = (text: string): string[] => text.split(',').map((word) => word.trim());

const listArgument = (text: string, before: readonly string[] = []): string[] => [...before, ...wordsOf(text)];

/** The names of the rights are still to be checked. */
export function rightsOf(holder: 'token' | 'role', options: RightsOptions): Rights {
  const { cluster, agent, agentGroup: agentGroups } = options;
  const ofAgent =
    (agent ?? agentGroups) ? [{ streams: [...(agent ?? []), ledgerTopic, agentLogTopic], rights: ['append'] }] : [];
  const grants = [...options.grant, ...ofAgent];
  if (grants.length === 0 && cluster === undefined)
    throw new UsageError(`the ${holder} would have no rights: give --grant, --cluster, --agent or --agent-group`);
  return {
    grants: grants as Rights['grants'],
    cluster: (cluster === undefined ? [] : wordsOf(cluster)) as Rights['cluster'],
    agentGroups,
    rateLimit: options.rateLimit || undefined,
    concurrentQueries: options.concurrentQueries,
  };
}

export function describeRights(given: GivenRights = {}): string[] {
  const { grants = [], cluster = [], agentGroups = [], rateLimit, concurrentQueries } = given;
  return [
    ...grants.map(({ streams = [], rights = [] }) => `${rights.join(', ')} on ${streams.join(', ')}`),
    ...(cluster.length === 0 ? [] : [`${cluster.join(', ')} on the cluster`]),
    ...(agentGroups.length === 0 ? [] : [`be an agent of ${agentGroups.join(', ')}`]),
    ...(rateLimit ? [`send at most ${formatRate(rateLimit)}`] : []),
    ...(concurrentQueries ? [`run at most ${concurrentQueries} of its queries at a time`] : []),
  ];
}
