/** Takes nodes out of the cluster before their StatefulSet loses their pods. A pod's number is its node id. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isLogboomError } from '../../../lib/base/errors.js';
import { isClientError } from '../../../client/common/errors.js';
import type { LogboomClient, Membership } from '../../../client/index.js';
import type { CommonOptions } from '../../common/context.js';
import { CommandError } from '../../common/failure.js';
import { plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { withMetadata } from '../../common/metadata-client.js';
import { askApiServer, type ApiOptions } from './api.js';

interface ScaleDownOptions extends CommonOptions, ApiOptions {
  readonly namespace: string;
  readonly statefulSet: string;
  readonly replicas: number;
  readonly serviceDelay: number;
}

/** The chart's Service for clients selects the pods on which this label is true. */
const servesLabel = 'logboom.io/serves-clients';
const pollMs = 500;
/** Transient failures are retried for this long, which exceeds an election and the removal of a pod from a Service. */
const failingMsMax = 120_000;

export async function scaleDown(io: CommandIo, options: ScaleDownOptions): Promise<void> {
  const { replicas } = options;
  const [namespace, name] = [options.namespace, options.statefulSet].map(encodeURIComponent);
  const say = (text: string): void => void io.stdout.write(`${text}\n`);
  const setPath = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`;
  const set = await askApiServer(io, options, (api) =>
    api.get<{ spec: { replicas: number } }>(setPath, io.interrupted),
  );
  // This case must not contact the servers, because they may need this very upgrade to start.
  if (set === undefined || set.spec.replicas <= replicas) return say('no node has to leave');

  // A removed node exits at once, and the Service would send clients to it until its pod is seen to be unready.
  const leaveService = async (id: number): Promise<void> => {
    const patch = { metadata: { labels: { [servesLabel]: 'false' } } };
    const podPath = `/api/v1/namespaces/${namespace}/pods/${name}-${id}`;
    await askApiServer(io, options, (api) => api.patch(podPath, patch, io.interrupted));
    await sleep(options.serviceDelay, undefined, { signal: io.interrupted });
  };
  const removed = await withMetadata(options, (client) =>
    removeAbove(client, replicas, leaveService, say, io.interrupted),
  );
  // A removed node's directory can never join again. Kubernetes keeps a deleted claim until its pod is gone.
  for (const id of removed.filter((one) => one <= set.spec.replicas)) {
    const claim = `data-${name}-${id}`;
    const claimPath = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${claim}`;
    await askApiServer(io, options, (api) => api.delete(claimPath, io.interrupted));
    say(`node ${id} is removed, and its claim ${claim} is deleted`);
  }
}

export type ScaleDownStep =
  | { readonly type: 'drain' | 'remove'; readonly node: number }
  | { readonly type: 'wait'; readonly because: string }
  | { readonly type: 'done'; readonly removed: readonly number[] };

/** Decides from the metadata alone, so that a repeated command resumes where the last one stopped. @throws CommandError */
export function nextScaleDownStep({ members, placements, settings }: Membership, replicas: number): ScaleDownStep {
  const above = members.filter(({ id }) => id > replicas);
  const leaving = above.filter(({ state }) => state !== 'removed');
  const staying = members.filter(({ id, state }) => id <= replicas && state === 'active').length;
  const factor = Number(settings.find(({ name }) => name === 'replication-factor')?.value);
  if (leaving.length > 0 && staying < factor) {
    throw new CommandError(
      'REPLICATION_FACTOR_TOO_HIGH',
      `${plural(staying, 'active node')} would stay, and the replication factor is ${factor}`,
      'Keep more nodes, or first lower the factor with `logboom cluster set replication-factor`.',
    );
  }
  // All drain at once, so that no replica moves to a node that leaves next.
  const active = leaving.find(({ state }) => state === 'active');
  if (active !== undefined) return { type: 'drain', node: active.id };
  const toMove = leaving.reduce((sum, member) => sum + member.replicas, 0);
  if (toMove > 0) return { type: 'wait', because: `${plural(toMove, 'replica')} to move` };
  const inMetadata = placements.find(({ partition }) => partition === 0)?.replicas ?? [];
  const going = above.find(({ id, state }) => state === 'removed' && inMetadata.some(({ node }) => node === id));
  if (going !== undefined) return { type: 'wait', because: `node ${going.id} leaves the metadata group` };
  const [next] = leaving;
  return next === undefined ? { type: 'done', removed: above.map(({ id }) => id) } : { type: 'remove', node: next.id };
}

/** Returns the ids of all removed nodes above `replicas`. */
async function removeAbove(
  { cluster }: LogboomClient,
  replicas: number,
  leaveService: (id: number) => Promise<void>,
  say: (text: string) => void,
  signal: AbortSignal,
): Promise<readonly number[]> {
  let said = '';
  let succeededMs = performance.now();
  for (;;) {
    let text: string;
    try {
      const step = nextScaleDownStep(await cluster.membership({ signal }), replicas);
      if (step.type === 'done') return step.removed;
      if (step.type === 'drain') await cluster.drainNode(step.node, { signal });
      if (step.type === 'remove') {
        await leaveService(step.node);
        await cluster.removeNode(step.node, { signal });
      }
      text = step.type === 'wait' ? step.because : `${step.type} node ${step.node}`;
      succeededMs = performance.now();
    } catch (error) {
      if (!isTransient(error) || performance.now() - succeededMs > failingMsMax) throw error;
      text = `trying again: ${(error as Error).message}`;
    }
    if (text !== said) say(text);
    said = text;
    await sleep(pollMs, undefined, { signal });
  }
}

/** NODE_REMOVED counts as transient, because the call may have reached a node that was just removed. */
const isTransient = (error: unknown): boolean =>
  isClientError(error) ||
  (isLogboomError(error) && (error.retryable || ['NODE_REMOVED', 'DEADLINE_EXCEEDED'].includes(error.reason)));
