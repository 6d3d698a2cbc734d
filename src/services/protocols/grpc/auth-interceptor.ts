import { refusalOfMisdirected, type Receiver } from '../../../lib/proto/receiver-headers.js';
import { pingPath } from '../../../server/api/forwarding/index.js';
import { asBearer } from '../common/basic-authentication.js';
import { toServiceError } from './errors.js';
import { limitRequestBytes } from './private-parts.js';
import type { ServerInterceptor, ServerInterceptingCallInterface as ServerCall } from '@grpc/grpc-js';
import type { Authenticator } from '../../../server/auth/authenticator.js';

/**
 * The health service needs no token, because load balancers and supervisors have none. It reveals only whether the node
 * serves.
 */
const openService = '/grpc.health.v1.Health/';
/** A health request holds only the name of a service. */
const openRequestBytesMax = 1024;

/**
 * Rejects calls without a valid token before their requests are read, so that unauthenticated callers cannot fill the
 * node's memory. Reflection needs no permission: any valid token may use it.
 *
 * @param basicPaths of the methods that also take basic authentication
 */
export function rejectUnauthenticated(
  authenticator: Authenticator,
  self: Receiver,
  basicPaths: readonly string[],
): ServerInterceptor {
  const intercept = ({ path }: { readonly path: string }, call: ServerCall): ServerCall => {
    if (path.startsWith(openService) || path === pingPath) {
      // The server's limit is sized for appends, and one connection can have thousands of calls.
      limitRequestBytes(call, openRequestBytesMax);
      return call;
    }
    const method = path.slice(path.lastIndexOf('/') + 1);
    const start = call.start.bind(call);
    // This replaces `start` instead of wrapping the call, because a wrapper would hide its stream from `transportOf`.
    call.start = (listener): void =>
      start({
        onReceiveMetadata: (metadata) => {
          const given = metadata.get('authorization')[0]?.toString();
          // The receiver comes first, because a caller that has reached a stranger must not take its token for invalid.
          const refusal =
            refusalOfMisdirected(metadata, self) ??
            authenticator.refusalOf(method, basicPaths.includes(path) ? asBearer(given) : given);
          if (refusal === undefined) listener.onReceiveMetadata(metadata);
          else call.sendStatus(toServiceError(refusal));
        },
        onReceiveMessage: (message) => listener.onReceiveMessage(message),
        onReceiveHalfClose: () => listener.onReceiveHalfClose(),
        onCancel: () => listener.onCancel(),
      });
    return call;
  };
  // The type in grpc-js demands its wrapper class, but its code uses only the interface.
  return intercept as unknown as ServerInterceptor;
}
