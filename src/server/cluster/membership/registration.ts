/**
 * Keeps a node's description in the metadata up to date. Addresses, name, zone and version may change with a restart.
 */
import * as z from 'zod';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { repositoryOfCluster } from '../../../core/metadata/index.js';
import { nodeDescriptionSchema } from '../common/formation-record.js';
import { notMetadataLeader, type MetadataProposals } from '../common/metadata-proposals.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { NodeDescription, NodeView, UpdateNodeCommand } from '../../../core/metadata/index.js';
import type { CallMethod } from '../../../core/transport/index.js';
import type { ClusterView } from '../common/cluster-view.js';

export const registrationMethod = 'register-node';

const tryAgainMs = 500;
const requestBytesMax = 16 * 1024;

/**
 * With `repositoryOfVersion`, only the repository id is updated, and only if the node's entry still has that version.
 */
const requestSchema = nodeDescriptionSchema.and(z.object({ repositoryOfVersion: z.int().min(0).optional() }));

export interface RegistrationParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly clusterId: string;
  readonly self: NodeDescription;
  readonly view: Pick<ClusterView, 'state' | 'metadataLeader'>;
  readonly proposals: MetadataProposals;
  readonly call: (nodeId: NodeId, request: Uint8Array) => Promise<unknown>;
  readonly signal: AbortSignal;
}

/** Resolves when the metadata matches this node's description, or the leader has permanently rejected it. */
export async function registerSelf(parts: RegistrationParts): Promise<void> {
  const { environment, self, signal } = parts;
  while (!signal.aborted) {
    try {
      const known = parts.view.state?.nodes.get(self.id);
      // The verified repository is reported separately (repository-verification.ts), and survives a restart.
      const described = { ...self, repositoryId: known?.repositoryId ?? '' };
      if (known !== undefined && isSame(known, described)) return;
      if (known !== undefined) await register({ ...parts, self: described });
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      // A refusal because of a copy of this node ends when the copy stops.
      if (!error.retryable && error.reason !== 'NODE_RUNS_TWICE') {
        environment.logger.error('node registration rejected by the metadata leader', { error });
        return;
      }
    }
    await sleep(environment.clock, tryAgainMs, signal);
  }
}

/** Returns the handler with which the metadata leader proposes the description that another member sends. */
export function registrationHandler(parts: () => Omit<RegistrationParts, 'self'> | undefined): CallMethod {
  return {
    kind: 'unary',
    access: 'members',
    requestBytesMax,
    async handle(request, { hello }) {
      const known = parts();
      if (known?.proposals.isLeader !== true) throw notMetadataLeader();
      const node = decodeDescription(request);
      if (node === undefined || node.id !== hello.nodeId || node.incarnation !== hello.incarnation) {
        throw new LogboomError('INVALID_ARGUMENT', 'the request describes a node other than its sender');
      }
      const { repositoryOfVersion } = node;
      await pinRepository(known);
      await known.proposals.propose(
        repositoryOfVersion === undefined
          ? { type: 'register-node', clusterId: known.clusterId, node }
          : repositoryUpdate(node, repositoryOfVersion),
      );
      return new Uint8Array(0);
    },
  };
}

function decodeDescription(request: Uint8Array): z.infer<typeof requestSchema> | undefined {
  try {
    return requestSchema.parse(JSON.parse(new TextDecoder().decode(request)));
  } catch {
    return undefined;
  }
}

/** @throws LogboomError NOT_LEADER, NODE_UNREACHABLE, or the reason why the command was rejected */
async function register({ self, proposals, clusterId, view, call }: RegistrationParts): Promise<void> {
  if (proposals.isLeader) {
    await proposals.propose({ type: 'register-node', clusterId, node: self });
    return;
  }
  const request = new TextEncoder().encode(JSON.stringify(self));
  const nodeId = view.metadataLeader;
  if (nodeId !== undefined) {
    await call(nodeId, request);
    return;
  }
  // A node that has moved hears of no leader while the others send to its old address, so it asks them all.
  const nodes = view.state?.nodes;
  if (nodes === undefined || self.linkAddress === '' || nodes.get(self.id)?.linkAddress === self.linkAddress) return;
  await Promise.allSettled([...nodes.keys()].filter((id) => id !== self.id).map((id) => call(id, request)));
}

/**
 * Records which repository a node sees. It changes no other field, because an operator may have edited those since they
 * were read. The update is rejected if the node's entry has changed at all: it may now belong to a replacement node,
 * which has verified nothing.
 *
 * @param known the node's entry in the metadata, with the repository id to record
 * @throws LogboomError METADATA_VERSION_MISMATCH; NOT_LEADER, NODE_UNREACHABLE
 */
export async function registerRepository(
  { proposals, view, call }: Pick<RegistrationParts, 'proposals' | 'view' | 'call'>,
  known: NodeView,
): Promise<void> {
  if (proposals.isLeader) {
    await pinRepository({ proposals, view });
    await proposals.propose(repositoryUpdate(known, known.version));
    return;
  }
  const nodeId = view.metadataLeader;
  // A leader of an older build reads the whole description.
  const request = { ...known, repositoryOfVersion: known.version };
  if (nodeId !== undefined) await call(nodeId, new TextEncoder().encode(JSON.stringify(request)));
}

/**
 * On the metadata leader, pins the repository that all nodes have recorded, if none is pinned yet. It must run before a
 * record is changed, so that a cluster that is upgraded pins the repository that it had, and not an empty mount point.
 *
 * @throws LogboomError NOT_LEADER; REPOSITORY_MISMATCH if this node's table is out of date
 */
export async function pinRepository({ proposals, view }: Pick<RegistrationParts, 'proposals' | 'view'>): Promise<void> {
  if (!proposals.isLeader || view.state?.repositoryId !== '') return;
  const repositoryId = repositoryOfCluster(view.state);
  if (repositoryId !== '') await proposals.propose({ type: 'set-repository', repositoryId, expectedRepositoryId: '' });
}

function repositoryUpdate({ id, repositoryId }: NodeDescription, expectedVersion: number): UpdateNodeCommand {
  return {
    type: 'update-node',
    nodeId: id,
    expectedVersion,
    name: undefined,
    zone: undefined,
    advertisedAddresses: undefined,
    linkAddress: undefined,
    repositoryId,
  };
}

function isSame(known: NodeDescription, self: NodeDescription): boolean {
  const fields = Object.keys(self) as (keyof NodeDescription)[];
  return fields.every((field) => JSON.stringify(known[field]) === JSON.stringify(self[field]));
}
