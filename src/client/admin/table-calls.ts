/** Calls the methods of a service that keeps its table in a system stream, at that stream's leader. */
import { LogboomError } from '../../lib/base/errors.js';
import type { SystemStream } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type { Method } from '../../lib/proto/methods.js';
import { isUnknownMethod } from '../common/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { bounds } from './streams.js';

export type TableCall = <Request, Response>(
  method: Method<Request, Response>,
  request: Init<Request>,
  options: CallOptions,
  idempotent?: boolean,
) => Promise<Response>;

/** @param feature names what an older server lacks */
export function tableCall(connection: Connection, stream: SystemStream, feature: string): TableCall {
  return async (method, request, options, idempotent = true) =>
    connection
      .unary(method, request, { ...bounds(options), stream, idempotent })
      .catch(unimplemented(`has no ${feature}: upgrade every node`));
}

/** Returns a handler that rethrows an error, and says what the server lacks if it does not know the method. */
export function unimplemented(lack: string): (cause: unknown) => never {
  return (cause) => {
    throw isUnknownMethod(cause) ? new LogboomError('UNIMPLEMENTED', `the server ${lack}`, { cause }) : cause;
  };
}
