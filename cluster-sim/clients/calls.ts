/** Requests of clients to nodes, over a network of their own that may lose requests and answers. */
import { LogboomError } from '../../src/lib/base/errors.js';
import type { Cluster } from '../nodes/cluster.js';
import type { RandomStream } from '../engine/random.js';
import type { StreamOperation } from './history.js';
import type { NodeCalls } from './node-calls.js';
import { NodeService } from './node-service.js';

/** The call may or may not have been carried out. */
export class OutcomeUnknown extends Error {
  override readonly name = 'OutcomeUnknown';
}

const latencyMsMin = 0.3;
const latencyMsMax = 2;
/** For an answer. */
export const callTimeoutMs = 2000;

export interface Caller {
  /**
   * @param operation what the call is made for
   * @throws OutcomeUnknown when no answer came in time
   * @throws LogboomError as the node answered
   */
  call<Answer>(
    nodeId: number,
    work: (node: NodeCalls) => Promise<Answer>,
    operation: StreamOperation | undefined,
  ): Promise<Answer>;
}

/** To nodes without services of their own. */
export class DirectCaller implements Caller {
  readonly #cluster: Cluster;
  readonly #random: RandomStream;

  constructor(cluster: Cluster, random: RandomStream) {
    this.#cluster = cluster;
    this.#random = random;
  }

  call<Answer>(
    nodeId: number,
    work: (node: NodeCalls) => Promise<Answer>,
    operation: StreamOperation | undefined,
  ): Promise<Answer> {
    const { world, plan } = this.#cluster;
    return new Promise((resolve, reject) => {
      const timeout = world.after(callTimeoutMs, () => reject(new OutcomeUnknown(`no answer of node ${nodeId}`)));
      const answer = (settle: () => void): void => {
        if (this.#isLost(plan.clients.loss)) return;
        world.after(this.#latencyMs(), () => {
          timeout.cancel();
          settle();
        });
      };
      if (this.#isLost(plan.clients.loss)) return;
      world.after(this.#latencyMs(), () => {
        const node = this.#cluster.node(nodeId);
        const manager = node?.manager;
        if (node === undefined || manager === undefined || !node.isUp) {
          answer(() => reject(new LogboomError('SHUTTING_DOWN', 'connection refused')));
          return;
        }
        node.clock.inProcess(() => {
          const isServing = (): boolean => node.manager === manager;
          const service = new NodeService(node, manager, (key) => operation?.commandKeys.push(key));
          carryOut(work, service).then(
            (value) => isServing() && answer(() => resolve(value)),
            (error: Error) => isServing() && answer(() => reject(error)),
          );
        });
      });
    });
  }

  #latencyMs(): number {
    return this.#random.between(latencyMsMin, latencyMsMax);
  }

  #isLost(odds: number): boolean {
    return this.#cluster.faultsOn && this.#random.chance(odds);
  }
}

/** What throws at once fails the call, too. */
async function carryOut<Answer>(work: (node: NodeCalls) => Promise<Answer>, node: NodeCalls): Promise<Answer> {
  return work(node);
}
