/** Lets a WebSocket request pass through the same routing and checks as other requests. */
import { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

type RequestTest = (request: IncomingMessage) => boolean;

/** Returns a server's options for taking only some offers to upgrade. Newer versions of Node need only the callback. */
export function upgradeOptions(isWanted: RequestTest): {
  IncomingMessage: typeof IncomingMessage;
  shouldUpgradeCallback: RequestTest;
} {
  return { IncomingMessage: requestClass(isWanted), shouldUpgradeCallback: isWanted };
}

/**
 * A server with a listener for `upgrade` gives it every request that offers one, and reads no body of these. But Java's client and
 * `curl --http2` offer HTTP/2 along with their records. Node 20 decides by the request's field `upgrade`, and has no option for it.
 */
function requestClass(isWanted: RequestTest): typeof IncomingMessage {
  return class extends IncomingMessage {
    /** This cannot be a private field, because the base class sets it in its constructor. */
    declare offersUpgrade: boolean;

    get upgrade(): boolean {
      return this.offersUpgrade && (this.method === 'CONNECT' || isWanted(this));
    }

    set upgrade(offersUpgrade: boolean) {
      this.offersUpgrade = offersUpgrade;
    }
  };
}

/**
 * Makes a response object, which is needed to send a refusal and for its `close` event. Returns undefined if the
 * connection is still busy with an earlier request.
 */
export function responseToUpgrade(request: IncomingMessage, head: Buffer): ServerResponse | undefined {
  const { socket } = request;
  const close = (): Socket => socket.destroy();
  socket.on('error', close).once('end', close);
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  try {
    response.assignSocket(socket);
  } catch {
    close();
    return undefined;
  }
  if (head.length > 0) socket.unshift(head);
  return response.once('finish', () => socket.destroySoon());
}
