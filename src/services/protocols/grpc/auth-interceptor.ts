import { asBearer } from '../common/basic-authentication.js';
import { toServiceError } from './errors.js';
import type { ServerInterceptor, ServerInterceptingCallInterface as ServerCall } from '@grpc/grpc-js';
import type { Authenticator } from '../../../server/auth/authenticator.js';

/** Of load balancers and supervisors, which have no token; it tells whether the node serves, and nothing else. */
const openService = '/grpc.health.v1.Health/';
/** Of its requests, which name a service. */
const openRequestBytesMax = 1024;

/**
 * Rejects calls without a valid token before their requests are read, so that unauthenticated callers cannot fill the
 * node's memory. Reflection needs no permission: any valid token may use it.
 *
 * @param basicPaths of the methods that also take basic authentication
 */
export function rejectUnauthenticated(authenticator: Authenticator, basicPaths: readonly string[]): ServerInterceptor {
  const intercept = ({ path }: { readonly path: string }, call: ServerCall): ServerCall => {
    if (path.startsWith(openService)) {
      // The limit of the server is one for appends, and a connection has thousands of calls.
      const { decoder } = call as unknown as { readonly decoder: { maxReadMessageLength: number } };
      decoder.maxReadMessageLength = openRequestBytesMax;
      return call;
    }
    const method = path.slice(path.lastIndexOf('/') + 1);
    const start = call.start.bind(call);
    // In place of the call's own, and not a call around it, which every message of a session would pass through.
    call.start = (listener): void =>
      start({
        onReceiveMetadata: (metadata) => {
          const given = metadata.get('authorization')[0]?.toString();
          const refusal = authenticator.refusalOf(method, basicPaths.includes(path) ? asBearer(given) : given);
          if (refusal === undefined) listener.onReceiveMetadata(metadata);
          else call.sendStatus(toServiceError(refusal));
        },
        onReceiveMessage: (message) => listener.onReceiveMessage(message),
        onReceiveHalfClose: () => listener.onReceiveHalfClose(),
        onCancel: () => listener.onCancel(),
      });
    return call;
  };
  // grpc-js asks for the class of calls around calls, and uses the interface.
  return intercept as unknown as ServerInterceptor;
}
