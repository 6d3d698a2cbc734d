/**
 * Cluster formation: each empty node polls the listed nodes until it is a member of a cluster.
 *
 * The founder is the listed node with the lowest id. It waits until every listed node is empty, has the same list, and
 * has promised to join it. It then draws the cluster id and writes the formation record. Another node adopts and stores
 * the record of any node, if the record names it with its own incarnation.
 *
 * If some nodes never come, an operator may choose a majority of the list instead (`logboom cluster init`). The founder
 * is then the lowest of the chosen nodes. The others ask to join when they come.
 *
 * Safety. A node reports a record only once it is durable, reports it from its first response after every start, and
 * never adopts another. It follows that:
 *
 * - The cluster exists from the moment the founder's record is durable. After a crash before that, all nodes are still
 *   empty, and the founder starts again with a new cluster id; no node saw the old one. After a later crash, empty
 *   nodes adopt the record from the founder or from another member.
 * - One list yields one record. A founder writes it only with durable promises from a majority of the list. From then
 *   on it never yields, so those promises never move (formation-promise.ts). Any two majorities share a node, so a
 *   second founder lacks a promise. This holds across network partitions, late nodes and repeated inits. A founder
 *   forms at most one cluster per data directory.
 * - A lost disk loses its promise and its record, so a second record becomes possible. But a cluster serves nothing
 *   until all of its members have reported its record (cluster-start.ts), and a new disk does not report it. So if two
 *   records share a node whose disk was lost before that point, at most one of them ever served. If the old disk comes
 *   back, peers reject its cluster id. No node can know whether an absent node served in a cluster whose other disks
 *   were lost. That is why only an operator can leave nodes out.
 * - An empty directory is never mistaken for a member with votes and entries, because the record names each member's
 *   incarnation. Nothing is acknowledged until all members have reported the record. A member that is empty after that
 *   was wiped, and learns so from the other members' copies.
 */
import type { NodeLinks } from '../../../core/transport/index.js';
import { assert } from '../../../lib/base/assert.js';
import { LogboomError, messageOf } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import { writeFormationRecord, type FormationRecord } from '../common/formation-record.js';
import {
  choiceProblem,
  formatNodeList,
  judgeFormation,
  type FormationResponse,
  type FormationState,
} from './formation-verdict.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ListedNode } from '../../config/index.js';
import { FormationPromise } from './formation-promise.js';
import {
  decodePromiseResponse,
  encodeBody,
  initHandler,
  initMethod,
  InitRequests,
  promiseHandler,
  promiseMethod,
  type InitOutcome,
} from './formation-call.js';

const askAgainMs = 200;
const waitingLogMs = 5000;

export interface FormationParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'disk' | 'crc32' | 'logger'>;
  /** The absolute path of the data directory, which this node has locked and which has its node.json. */
  readonly directory: string;
  /** This node's state, which has no record. */
  readonly own: FormationState;
  /** Rejects when the node does not respond. */
  readonly ask: (node: ListedNode) => Promise<FormationState>;
  readonly promise: FormationPromise;
  /** Asks a node for its promise. Resolves with the reason if it declines, and rejects if it does not respond. */
  readonly askPromise: (node: ListedNode) => Promise<string | undefined>;
  readonly inits: InitRequests;
  /** Ask to join a cluster that was formed without this node, even if its members do not list this node. */
  readonly autoJoin?: boolean;
  /** See `FormationRecord.retentionForAll`. */
  readonly retentionForAll?: boolean;
  readonly signal: AbortSignal;
}

/**
 * Resolves with the record once it is durable here, or with `join` if this node must ask to join an existing cluster.
 *
 * @throws LogboomError CLUSTER_MISMATCH, SHUTTING_DOWN; DiskError
 */
export async function joinFormation(parts: FormationParts): Promise<FormationRecord | 'join'> {
  const { environment, directory, own, inits, signal } = parts;
  const { clock, logger } = environment;
  const others = own.listed.filter(({ id }) => id !== own.self.id);
  let loggedMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const init = inits.next();
    let verdict = judgeFormation(own, await askAll(others, parts.ask), init?.chosen);
    if (verdict.type === 'form') {
      const because = await promiseProblem(parts, verdict.members);
      if (because !== undefined) verdict = { type: 'wait', because };
    }
    if (verdict.type === 'refuse' && parts.autoJoin !== true) throw verdict.error;
    if (verdict.type === 'join' || verdict.type === 'refuse') {
      inits.close({ because: `a cluster already exists, and node ${own.self.id} is asking to join it` });
      return 'join';
    }
    if (verdict.type !== 'wait') {
      const record = verdict.type === 'adopt' ? verdict.record : newRecord(parts, verdict.members);
      await writeFormationRecord(environment, directory, record);
      const members = record.members.map(({ id }) => id);
      logger.info(verdict.type === 'form' ? 'the cluster is formed' : 'the node is a member of the cluster', {
        clusterId: record.clusterId,
        members,
      });
      return record;
    }
    init?.settle({ because: verdict.because });
    if (clock.monotonicMs() - loggedMs >= waitingLogMs) {
      loggedMs = clock.monotonicMs();
      logger.info('the cluster is not formed yet', { because: verdict.because });
    }
    await sleep(clock, askAgainMs, signal);
  }
  throw new LogboomError('SHUTTING_DOWN', 'the node was stopped before a cluster was formed');
}

/** Collects every member's promise, this node's first. Undefined means that all promised and this node is founding. */
async function promiseProblem(
  { own, promise, askPromise }: FormationParts,
  members: FormationRecord['members'],
): Promise<string | undefined> {
  const { id: self } = own.self;
  const ownProblem = await promise.give(self);
  if (ownProblem !== undefined) return ownProblem;
  const others = members.filter(({ id }) => id !== self);
  const problems = await Promise.all(
    others.map(({ id, linkAddress }) =>
      askPromise({ id, linkAddress }).catch((error: unknown) => `node ${id} (${linkAddress}): ${messageOf(error)}`),
    ),
  );
  const problem = problems.find((each) => each !== undefined);
  if (problem !== undefined) return problem;
  return promise.beginFounding()
    ? undefined
    : `node ${self} is waiting for node ${promise.promisedTo} to form the cluster`;
}

export function askAll(nodes: readonly ListedNode[], ask: FormationParts['ask']): Promise<FormationResponse[]> {
  return Promise.all(
    nodes.map(async (node): Promise<FormationResponse> => {
      try {
        return { node, state: await ask(node) };
      } catch (error) {
        return { node, failure: messageOf(error) };
      }
    }),
  );
}

function newRecord(
  { environment, own, retentionForAll }: FormationParts,
  members: FormationRecord['members'],
): FormationRecord {
  const { random, clock } = environment;
  return {
    clusterId: nextIdentity(random).toString(16).padStart(14, '0'),
    formedUnixMs: Math.floor(clock.wallMs()),
    partitionCount: own.partitionCount,
    // If listed nodes were left out, cap the factor at the member count. A single node keeps the configured factor for
    // the nodes that join later.
    replicationFactor:
      members.length < own.listed.length ? Math.min(own.replicationFactor, members.length) : own.replicationFactor,
    members,
    ...(retentionForAll && { retentionForAll }),
  };
}

interface FormationHostParts extends Pick<FormationParts, 'environment' | 'directory'> {
  /** This node's state while it belongs to no cluster. */
  readonly own: () => FormationState;
  readonly links: Pick<NodeLinks, 'handle'> & {
    askFormation(node: ListedNode): Promise<FormationState>;
    callAt(address: string, method: string, request: Uint8Array): Promise<Uint8Array>;
  };
}

/** A node's side of cluster formation: it polls other nodes, gives promises, and accepts operator requests. */
export class FormationHost {
  readonly #parts: FormationHostParts;
  readonly #inits = new InitRequests();
  #promise: FormationPromise | undefined;
  #isMember = false;

  constructor(parts: FormationHostParts) {
    this.#parts = parts;
    parts.links.handle(
      promiseMethod,
      promiseHandler((founder, listed) => this.#give(founder, listed)),
    );
    parts.links.handle(
      initMethod,
      initHandler((chosen, signal) => this.#init(chosen, signal)),
    );
  }

  /**
   * Loads the stored promise. Call it before the peer port listens, so that the first response already honors it.
   *
   * @throws LogboomError see `FormationPromise.open`
   */
  async open(): Promise<void> {
    const { environment, directory, own, links } = this.#parts;
    const { self, listed } = own();
    const ask = (node: ListedNode): Promise<FormationState> => links.askFormation(node);
    this.#promise = await FormationPromise.open({ environment, directory, id: self.id, listed, ask });
  }

  get promisedTo(): NodeId | undefined {
    return this.#promise?.promisedTo;
  }

  /** See `joinFormation`. */
  form(
    signal: AbortSignal,
    choices: Pick<FormationParts, 'autoJoin' | 'retentionForAll'>,
  ): Promise<FormationRecord | 'join'> {
    const { environment, directory, own, links } = this.#parts;
    const { listed } = own();
    const promise = this.#promise;
    assert(promise !== undefined, () => 'a node forms a cluster before it knows what it has promised');
    return joinFormation({
      environment,
      directory,
      own: own(),
      ask: (node) => links.askFormation(node),
      promise,
      askPromise: async ({ linkAddress }) =>
        decodePromiseResponse(await links.callAt(linkAddress, promiseMethod, encodeBody({ listed }))),
      inits: this.#inits,
      ...choices,
      signal,
    });
  }

  /** Call it once the record is durable. */
  joined(record: FormationRecord): void {
    this.#isMember = true;
    this.#inits.close({ record });
  }

  async #give(founder: NodeId, theirs: readonly ListedNode[]): Promise<string | undefined> {
    const { self, listed } = this.#parts.own();
    if (this.#isMember || this.#promise === undefined) return `node ${self.id} already belongs to a cluster`;
    const isSame = formatNodeList(theirs) === formatNodeList(listed) && listed.some(({ id }) => id === founder);
    if (!isSame) return `node ${self.id} has a different list of nodes in cluster.nodes: ${formatNodeList(listed)}`;
    return this.#promise.give(founder);
  }

  async #init(chosen: readonly number[], signal: AbortSignal): Promise<InitOutcome> {
    const problem = this.#isMember ? undefined : choiceProblem(this.#parts.own().listed, chosen);
    if (problem !== undefined) throw new LogboomError('INVALID_ARGUMENT', problem);
    return this.#inits.ask(chosen, signal);
  }
}
