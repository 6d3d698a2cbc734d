/** What a node has the metadata say of the repository that it sees. */
import { describe, expect, it } from 'vitest';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { expectApplied } from '../../../../src/core/metadata/index.js';
import { registrationHandler } from '../../../../src/server/cluster/membership/registration.js';
import {
  keepRepositoryVerified,
  verifiedRepository,
  withdrawAfterMs,
} from '../../../../src/server/cluster/membership/repository-verification.js';
import { Cluster, clusterId, describeNode, initialize } from '../../../core/metadata/support/cluster.js';
import { ManualClock } from '../../../support/manual-clock.js';
import type { MetadataCommand } from '../../../../src/core/metadata/index.js';
import type { MetadataProposals } from '../../../../src/server/cluster/common/metadata-proposals.js';
import type { PeerCallContext } from '../../../../src/core/transport/index.js';

describe('the record of which repository a node sees', () => {
  const shared = 'a'.repeat(32);
  const other = 'b'.repeat(32);

  it('is what it sees, as soon as it sees it', () => {
    expect(verifiedRepository({ recorded: '', seen: shared, unreachableForMs: 0 })).toBe(shared);
    expect(verifiedRepository({ recorded: shared, seen: other, unreachableForMs: 0 })).toBe(other);
  });

  it('stays while the repository is away for a moment, as at a start, and is withdrawn when that lasts', () => {
    expect(verifiedRepository({ recorded: shared, seen: '', unreachableForMs: withdrawAfterMs - 1 })).toBe(shared);
    expect(verifiedRepository({ recorded: shared, seen: '', unreachableForMs: withdrawAfterMs })).toBe('');
  });

  it('is withdrawn at once where no repository is configured any more', () => {
    expect(verifiedRepository({ recorded: shared, seen: undefined, unreachableForMs: 0 })).toBe('');
  });

  it.each([
    ['the leader of the metadata', true],
    ['another node', false],
  ])('is told by %s without undoing what an operator has changed meanwhile', async (_who, isLeader) => {
    const cluster = new Cluster();
    const nodes = [1, 2].map((id) => describeNode(id, { incarnation: `0000000000000${id}` }));
    const self = nodes[1]!;
    cluster.accept(initialize(nodes));
    let known = cluster.state;
    const rest = { name: undefined, advertisedAddresses: undefined, linkAddress: undefined, repositoryId: undefined };
    cluster.accept({ type: 'update-node', nodeId: 2, expectedVersion: undefined, zone: 'moved', ...rest });

    const leading = {
      isLeader: true,
      propose: async (command: MetadataCommand) => expectApplied(cluster.apply(command)),
    } as unknown as MetadataProposals;
    const clock = new ManualClock();
    const stopping = new AbortController();
    const common = {
      environment: { clock, logger: noLogger },
      clusterId,
      view: {
        get state() {
          return known;
        },
        metadataLeader: asNodeId(1),
      },
      signal: stopping.signal,
      call: async (_to: number, request: Uint8Array) =>
        handler.handle(request, {
          hello: { nodeId: self.id, incarnation: self.incarnation },
        } as unknown as PeerCallContext),
    };
    const handler = registrationHandler(() => ({ ...common, proposals: leading }));
    const proposals = isLeader ? leading : ({ isLeader } as MetadataProposals);
    const kept = keepRepositoryVerified({ ...common, self, proposals }, { recordableId: shared });
    await clock.advance(0);
    known = cluster.state;
    await clock.advance(1000);
    expect(cluster.state.nodes.get(self.id)).toMatchObject({ zone: 'moved', repositoryId: shared });
    stopping.abort();
    await kept;
  });

  /** Runs node 1, the metadata leader, in a cluster whose nodes have these records. Returns the pin and its record. */
  async function pinAfter(records: readonly string[], seen: string): Promise<unknown[]> {
    const cluster = new Cluster();
    const nodes = records.map((repositoryId, at) => describeNode(at + 1, { repositoryId }));
    cluster.accept(initialize(nodes));
    const propose = async (command: MetadataCommand) => expectApplied(cluster.apply(command));
    const [clock, stopping] = [new ManualClock(), new AbortController()];
    const parts = {
      environment: { clock, logger: noLogger },
      clusterId,
      self: nodes[0]!,
      view: {
        get state() {
          return cluster.state;
        },
        metadataLeader: asNodeId(1),
      },
      proposals: { isLeader: true, propose } as unknown as MetadataProposals,
      call: () => expect.unreachable('the leader calls nobody'),
      signal: stopping.signal,
    };
    const kept = keepRepositoryVerified(parts, { recordableId: seen });
    await clock.advance(2000);
    stopping.abort();
    await kept;
    return [cluster.state.repositoryId, cluster.state.nodes.get(asNodeId(1))?.repositoryId];
  }

  it('pins the repository once all nodes see it', async () => {
    expect(await pinAfter(['', shared, shared], shared)).toEqual([shared, shared]);
    expect(await pinAfter(['', shared, ''], shared)).toEqual(['', shared]);
    expect(await pinAfter(['', shared, shared], other)).toEqual(['', other]);
  });

  it('pins the repository that an older release has recorded, although the upgraded node sees another', async () => {
    expect(await pinAfter([shared], other)).toEqual([shared, other]);
  });
});
