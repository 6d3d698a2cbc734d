/** The peer calls of cluster formation: get a node's state, ask for its promise, and `logboom cluster init`. */
import * as z from 'zod';
import { LogboomError } from '../../../lib/base/errors.js';
import { formationRecordSchema, nodeDescriptionSchema, type FormationRecord } from '../common/formation-record.js';
import { asNodeId, type NodeId } from '../../../lib/base/ids.js';
import type { CallMethod, NodeAddress } from '../../../core/transport/index.js';
import type { ListedNode } from '../../config/index.js';
import type { FormationState } from './formation-verdict.js';

export const formationMethod = 'formation-state';
export const promiseMethod = 'formation-promise';
export const initMethod = 'formation-init';

const listSchema = z.array(z.object({ id: z.int(), linkAddress: z.string() })).max(64);
const stateSchema: z.ZodType<FormationState> = z.object({
  self: nodeDescriptionSchema,
  listed: listSchema,
  partitionCount: z.int(),
  replicationFactor: z.int(),
  record: formationRecordSchema.optional().transform((record) => record),
  promisedTo: z.int().transform(asNodeId).optional(),
  connectedAt: z.array(z.string()).optional(),
});
const promiseSchema = z.object({ listed: listSchema });
const promiseResponseSchema = z.object({ because: z.string().optional() });
const initSchema = z.object({ chosen: z.array(z.int()).max(64) });
const outcomeSchema: z.ZodType<InitOutcome> = z.union([
  z.object({ record: formationRecordSchema }),
  z.object({ because: z.string() }),
]);

export const encodeBody = (value: object): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

/** @throws LogboomError LINK_CORRUPT */
export function decodeBody<Value>(schema: z.ZodType<Value>, bytes: Uint8Array, what: string): Value {
  try {
    return schema.parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (error) {
    throw new LogboomError('LINK_CORRUPT', `the ${what} is malformed`, { cause: error });
  }
}

/** @throws LogboomError LINK_CORRUPT, like every decoder here */
export const decodeFormationState = (response: Uint8Array): FormationState =>
  decodeBody(stateSchema, response, "node's formation state");

/** @param give resolves with undefined if the promise is given, otherwise with the reason */
export function promiseHandler(
  give: (founder: NodeId, listed: readonly ListedNode[]) => Promise<string | undefined>,
): CallMethod {
  return {
    kind: 'unary',
    access: 'open',
    requestBytesMax: 64 * 1024,
    handle: async (request, { hello }) => {
      const { listed } = decodeBody(promiseSchema, request, 'formation promise request');
      // A founder can request a promise only for itself.
      if (hello.nodeId === undefined) throw new LogboomError('INVALID_ARGUMENT', 'only a node can form a cluster');
      return encodeBody({ because: await give(hello.nodeId, listed) });
    },
  };
}

export const decodePromiseResponse = (response: Uint8Array): string | undefined =>
  decodeBody(promiseResponseSchema, response, 'formation promise response').because;

export function initHandler(
  init: (chosen: readonly number[], signal: AbortSignal) => Promise<InitOutcome>,
): CallMethod {
  return {
    kind: 'unary',
    access: 'open',
    requestBytesMax: 1024,
    handle: async (request, { signal }) =>
      encodeBody(await init(decodeBody(initSchema, request, 'cluster init request').chosen, signal)),
  };
}

export const decodeInitOutcome = (response: Uint8Array): InitOutcome =>
  decodeBody(outcomeSchema, response, 'cluster init response');

/** Parses `HOST:PORT`, which the configuration has already validated. */
export function nodeAddress(address: string): NodeAddress {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(address.slice(colon + 1)) };
}

/** The cluster that the node belongs to, or why there is none. */
export type InitOutcome = { readonly record: FormationRecord } | { readonly because: string };

interface Init {
  /** The ids of the listed nodes that the operator chose as initial members. */
  readonly chosen: readonly number[];
  readonly settle: (outcome: InitOutcome) => void;
}

/**
 * Pending operator requests to form the cluster from a subset of the listed nodes. Each is tried once and the caller
 * gets the outcome, so no cluster is formed later from a request that nobody is waiting for.
 */
export class InitRequests {
  readonly #waiting = new Set<Init>();
  #final: InitOutcome | undefined;

  /** Resolves when the request was tried, or the node has become a member in any way. Rejects when `signal` aborts. */
  async ask(chosen: readonly number[], signal: AbortSignal): Promise<InitOutcome> {
    if (this.#final !== undefined) return this.#final;
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiting.delete(init);
        reject(signal.reason as Error);
      };
      const init: Init = {
        chosen,
        settle: (outcome) => {
          this.#waiting.delete(init);
          signal.removeEventListener('abort', onAbort);
          resolve(outcome);
        },
      };
      signal.addEventListener('abort', onAbort, { once: true });
      this.#waiting.add(init);
    });
  }

  /** Returns the next request to try. */
  next(): Init | undefined {
    const [first] = this.#waiting;
    return first;
  }

  /** Formation is over on this node: it is a member, or must ask to join an existing cluster. */
  close(outcome: InitOutcome): void {
    this.#final = outcome;
    for (const { settle } of this.#waiting) settle(outcome);
  }
}
