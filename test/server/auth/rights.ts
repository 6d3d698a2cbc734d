/** Tokens that are made of single rights, for the tables of methods and routes. */
import { clusterPermissions, streamPermissions } from '../../../src/server/auth/permissions.js';
import type { TestToken } from '../../support/secured-node.js';

const allRights = [...streamPermissions, ...[...clusterPermissions, 'agent'].map((right) => `cluster-${right}`)];

export const allBut = (rights: readonly string[]): string[] => allRights.filter((right) => !rights.includes(right));

/** The token has these rights on `web-*` and on the cluster. On other topics it has all, which must not count. */
export function tokenWith(rights: readonly string[]): TestToken {
  const own = streamPermissions.filter((right) => rights.includes(right));
  return {
    token: `rights-${allRights.map((right) => Number(rights.includes(right))).join('')}`,
    grants: [
      { streams: 'app-*', rights: streamPermissions },
      ...(own.length > 0 ? [{ streams: 'web-*', rights: own }] : []),
    ],
    cluster: clusterPermissions.filter((right) => rights.includes(`cluster-${right}`)),
    agentGroups: [rights.includes('cluster-agent') ? 'web-*' : 'app-*'],
  };
}

export const byName = (tokens: readonly TestToken[]): Record<string, TestToken> =>
  Object.fromEntries(tokens.map((each) => [each.token, each]));
