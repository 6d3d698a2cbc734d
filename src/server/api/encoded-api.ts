/**
 * The API in encoded messages: checks the caller's right, and carries a call out as its row of the method table says. gRPC
 * hands its bytes over as they came; api.ts has the typed form.
 */
import type { Requirement } from '../auth/permissions.js';
import { LogboomError } from '../../lib/base/errors.js';
import { allMethods, type Method, type MethodName } from '../../lib/proto/methods.js';
import type { AdapterCall } from './common/calls.js';
import type { CallContext, MessageSink, NodeServiceName, ResponseWriter } from './common/context.js';
import { methodTable, type SessionRow, type StreamRow, type UnaryRow } from './method-table.js';
import type { Services } from './services.js';
import { withStaleness } from './stale-calls.js';
import type { SessionChannel } from './streams/append-session.js';
import { decodeColdRequest, encodeColdResponse } from './wire/cold-messages.js';
import { streamNameOf } from './wire/stream-name.js';

/** Returns a `handle` that calls the method in its `NodeService`. `ServiceMethods` guarantees that the function exists. */
function delegateToService({ service, name }: Method): (services: Services, ...call: unknown[]) => unknown {
  const serviceName = service.slice(service.lastIndexOf('.') + 1) as NodeServiceName;
  const key = name.charAt(0).toLowerCase() + name.slice(1);
  return (services, ...call) => {
    const methods = services.methodsOf(serviceName);
    return (Reflect.get(methods, key) as (...call: unknown[]) => unknown).apply(methods, call);
  };
}

const rows = new Map<MethodName, unknown>(
  allMethods.map((method) => [method.name, { handle: delegateToService(method), ...methodTable[method.name] }]),
);

/** Every method rejects with nothing but LogboomErrors that the caller may see. */
export class EncodedApi {
  readonly #services: Services;

  constructor(services: Services) {
    this.#services = services;
  }

  /** The size of the largest request. Adapters refuse larger ones. */
  get requestBytesMax(): number {
    return this.#services.requestBytesMax;
  }

  unary(method: Method, bytes: Buffer, call: AdapterCall): Promise<Buffer> {
    const services = this.#services;
    const { requires, route, handle } = rows.get(method.name) as UnaryRow<unknown, unknown>;
    return services.calls.run(method.name, call, (context) => {
      const request = admitted(method, requires, context, bytes);
      services.shardReaders?.note(method.name, bytes, call);
      const inner = services.staleCalls.contextOf(request, context);
      const local = async (): Promise<Buffer> => encoded(method, await handle(services, request, inner), inner);
      return inner.staleView ? local() : route(services, method.name, local, request)(bytes, inner);
    });
  }

  serverStream(method: Method, bytes: Buffer, writer: ResponseWriter, call: AdapterCall): Promise<void> {
    const services = this.#services;
    const { requires, handle } = rows.get(method.name) as StreamRow<unknown, unknown>;
    return services.calls.run(method.name, call, (context) => {
      const request = admitted(method, requires, context, bytes);
      services.shardReaders?.note(method.name, bytes, call);
      const inner = services.staleCalls.contextOf(request, context);
      return handle(services, request, sinkOf(method, writer, inner), inner);
    });
  }

  /** The implementation checks the permissions on streams, message by message. */
  session(method: Method, channel: SessionChannel, call: AdapterCall): Promise<void> {
    const services = this.#services;
    const { requires, handle } = rows.get(method.name) as SessionRow;
    return services.calls.run(method.name, call, (context) => {
      if (requires.on !== 'each-message') context.caller.require(requires, '');
      return handle(services, channel, context);
    });
  }
}

/**
 * Checks the permission, and returns the request as its implementation takes it. @throws LogboomError
 * PERMISSION_DENIED, INVALID_ARGUMENT
 */
function admitted(method: Method, requirement: Requirement, { caller, onRead }: CallContext, bytes: Buffer): unknown {
  // A request names its group where others name their stream.
  const onStream = requirement.on !== 'token' && requirement.on !== 'cluster';
  if (!onStream) caller.require(requirement, '');
  const request = method.isHot ? bytes : decodeColdRequest(method, bytes);
  if (onStream && !caller.isUnlimited) {
    // The name is read from the same bytes that the method, or another node, will read it from.
    const stream = streamNameOf(bytes);
    if (stream === undefined) throw new LogboomError('INVALID_ARGUMENT', 'the request is malformed or names no stream');
    caller.require(requirement, stream);
    // A method that any other permission allows too shows no records.
    if (requirement.on === 'stream' && requirement.anyOf.every((right) => right === 'read')) onRead?.(stream);
  }
  return request;
}

const encoded = (method: Method, message: unknown, context: CallContext): Buffer =>
  withStaleness(method, Buffer.isBuffer(message) ? message : encodeColdResponse(method, message as never), context);

/** At most one message of a call is in memory here: a write resolves when the caller has taken it. */
function sinkOf(method: Method, writer: ResponseWriter, context: CallContext): MessageSink<unknown> {
  const { signal } = context;
  return {
    write: (message) =>
      new Promise((resolve, reject) => {
        if (signal.aborted) return reject(signal.reason as Error);
        const bytes = encoded(method, message, context);
        const onAbort = (): void => reject(signal.reason as Error);
        signal.addEventListener('abort', onAbort, { once: true });
        writer.write(bytes, () => {
          signal.removeEventListener('abort', onAbort);
          resolve();
        });
      }),
  };
}
