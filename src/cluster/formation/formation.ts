/**
 * How empty nodes become a cluster: each asks the others what they are until it is a member of one.
 *
 * The founder, the node with the lowest id of the list, forms the cluster when every listed node answers that it is
 * empty and was given the same list, and has promised to take part: it draws the cluster id and writes the record. A member
 * adopts the record of any node that has one, once it is named there with its own incarnation, and writes it too.
 *
 * An operator may choose a majority of the list instead, because the others never come (`logboom cluster init`): then the
 * founder is the lowest of those, and all else is the same. The others find the cluster when they come, and ask to be let in.
 *
 * Safety. The record is shown to others only after it is durable here; a node that has one shows it from the first answer of
 * each start on, and never takes another, for it does not ask any more. So:
 *
 * - The cluster exists from the moment the founder's record is durable. A crash before it leaves all empty, and the
 *   founder begins anew, with another cluster id, of which nobody has heard. A crash after it finds the record, and whoever
 *   is still empty adopts it, from the founder or from a member who did.
 * - One list gives one record. It is written only when a majority of the list has promised, durably, to form a cluster with
 *   its founder alone. From then on the founder gives way to nobody, and so nobody who has promised it promises another
 *   (formation-promise.ts). Two majorities of a list share a node, so a second founder lacks its promise: also when it was
 *   chosen on the other side of a network that is cut, when the absent come later, and when an init is interrupted and
 *   another one is tried. And a founder founds once a disk.
 * - Disks that are lost take promises and records with them. What is left is that a cluster serves nothing before all of its
 *   members have shown its record (cluster-start.ts), which a new disk does not. So of two records that share a node at most
 *   one was ever served when that node's disk is lost before; and should the other's disk come back, links refuse its cluster
 *   id. What no node can know is whether an absent one served in a cluster with disks that were lost since: therefore it is an
 *   operator who leaves nodes out, and is asked to be sure of that.
 * - An empty directory is not taken for a node that had votes and entries: the record names incarnations, and each
 *   member compares its own. Nothing is acknowledged before all members have shown the record, so a
 *   member that is empty after that was wiped, and others have the record to tell it so.
 */
import { LogboomError } from '../../base/errors.js';
import { sleep } from '../../base/ports/clock.js';
import { nextIdentity } from '../../base/ports/random.js';
import { writeFormationRecord } from '../common/formation-record.js';
import { judgeFormation } from './formation-verdict.js';
import type { Environment } from '../../base/ports/environment.js';
import type { ListedNode } from '../../config/index.js';
import type { FormationRecord } from '../common/formation-record.js';
import type { FormationAnswer, FormationState } from './formation-verdict.js';
import type { FormationPromise } from './formation-promise.js';
import type { InitRequests } from './formation-call.js';

const askAgainMs = 200;
const waitingLogMs = 5000;

export interface FormationParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'disk' | 'crc32' | 'logger'>;
  /** Absolute; locked by this node, with node.json. */
  readonly directory: string;
  /** What this node is: without a record. */
  readonly own: FormationState;
  /** Rejects when the node does not answer. */
  readonly ask: (node: ListedNode) => Promise<FormationState>;
  readonly promise: FormationPromise;
  /** Asks a node to take part in what this one founds; resolves with why it does not. Rejects when it does not answer. */
  readonly askPromise: (node: ListedNode) => Promise<string | undefined>;
  readonly inits: InitRequests;
  /** A cluster that was formed without this node is asked to let it in, whatever its nodes list. */
  readonly autoJoin?: boolean;
  readonly signal: AbortSignal;
}

/**
 * Resolves with the record when it is durable here; with `join` when there is a cluster that has to let this node in.
 *
 * @throws LogboomError CLUSTER_MISMATCH, SHUTTING_DOWN; DiskError
 */
export async function joinFormation(parts: FormationParts): Promise<FormationRecord | 'join'> {
  const { environment, directory, own, inits, signal } = parts;
  const { clock, logger } = environment;
  let loggedMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const init = inits.next();
    let verdict = judgeFormation(own, await askAll(parts), init?.chosen);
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

/** Gets the promise of every member, its own first; undefined when all have given it, and this node founds the cluster. */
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

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

function askAll({ own, ask }: FormationParts): Promise<FormationAnswer[]> {
  const others = own.listed.filter(({ id }) => id !== own.self.id);
  return Promise.all(
    others.map(async (node): Promise<FormationAnswer> => {
      try {
        return { node, state: await ask(node) };
      } catch (error) {
        return { node, failure: messageOf(error) };
      }
    }),
  );
}

function newRecord({ environment, own }: FormationParts, members: FormationRecord['members']): FormationRecord {
  const { random, clock } = environment;
  return {
    clusterId: nextIdentity(random).toString(16).padStart(14, '0'),
    formedUnixMs: Math.floor(clock.wallMs()),
    partitionCount: own.partitionCount,
    // Of fewer nodes than were listed, it is what they can hold. A node alone has it for those that will join.
    replicationFactor:
      members.length < own.listed.length ? Math.min(own.replicationFactor, members.length) : own.replicationFactor,
    members,
  };
}
