/** A node's side of cluster formation: it polls other nodes, gives promises, and accepts operator requests. */
import { assert } from '../../../lib/base/assert.js';
import { LogboomError } from '../../../lib/base/errors.js';
import {
  decodePromiseResponse,
  encodePromiseRequest,
  initHandler,
  initMethod,
  promiseHandler,
  promiseMethod,
  InitRequests,
  type InitOutcome,
} from './formation-call.js';
import { FormationPromise } from './formation-promise.js';
import { choiceProblem, formatNodeList, type FormationState } from './formation-verdict.js';
import { joinFormation, type FormationParts } from './formation.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { ListedNode } from '../../config/index.js';
import type { NodeLinks } from '../../../core/transport/index.js';
import type { FormationRecord } from '../common/formation-record.js';

export interface FormationHostParts extends Pick<FormationParts, 'environment' | 'directory'> {
  /** This node's state while it belongs to no cluster. */
  readonly own: () => FormationState;
  readonly links: Pick<NodeLinks, 'handle'> & {
    askFormation(node: ListedNode): Promise<FormationState>;
    callAt(address: string, method: string, request: Uint8Array): Promise<Uint8Array>;
  };
}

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
        decodePromiseResponse(await links.callAt(linkAddress, promiseMethod, encodePromiseRequest(listed))),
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
