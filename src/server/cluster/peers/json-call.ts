/** A small call between members whose request and response are JSON. */
import type * as z from 'zod';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { PeerCalls } from './cluster-links.js';

export interface JsonMethod<Request, Answer> {
  readonly name: string;
  readonly request: z.ZodType<Request>;
  readonly answer: z.ZodType<Answer>;
  readonly timeoutMs?: number;
  readonly requestBytesMax?: number;
  readonly handle: (request: Request, from: NodeId, signal: AbortSignal) => Promise<Answer>;
}

export type JsonCall<Request, Answer> = (to: NodeId, request: Request) => Promise<Answer>;

/** Serves the method on this node, and returns the function that calls it on another. */
export function serveJsonCall<Request, Answer>(
  peers: PeerCalls,
  { name, request, answer, timeoutMs, requestBytesMax = 4096, handle }: JsonMethod<Request, Answer>,
): JsonCall<Request, Answer> {
  peers.handle(name, {
    kind: 'unary',
    access: 'members',
    requestBytesMax,
    handle: async (bytes, { hello, signal }) =>
      encodeMessage(await handle(decodeMessage(name, request, bytes), hello.nodeId as NodeId, signal)),
  });
  return async (to, message) =>
    decodeMessage(name, answer, await peers.call(to, name, encodeMessage(message), timeoutMs));
}

/** An undefined message is an empty body. */
export const encodeMessage = (value: unknown): Uint8Array =>
  Buffer.from(value === undefined ? '' : JSON.stringify(value));

/** @throws LogboomError INVALID_ARGUMENT */
export function decodeMessage<Value>(method: string, schema: z.ZodType<Value>, bytes: Uint8Array): Value {
  try {
    return schema.parse(bytes.length === 0 ? undefined : JSON.parse(new TextDecoder().decode(bytes)));
  } catch (error) {
    throw new LogboomError('INVALID_ARGUMENT', `the request of the call ${method} cannot be decoded`, { cause: error });
  }
}
