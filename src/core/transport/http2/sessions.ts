/** Settings of sessions, the same on both sides. */
import { connect, constants, createSecureServer, createServer } from 'node:http2';
import type { ClientHttp2Session, Http2SecureServer, Http2Server, Http2Session, Settings } from 'node:http2';
import { isIP } from 'node:net';
import { checkServerIdentity, type ConnectionOptions } from 'node:tls';
import { limitLinger } from '../../../lib/async/session-linger.js';
import type { LinkOptions } from '../common/options.js';
import type { LinkParts, LinkTls, NodeAddress } from '../common/types.js';

/**
 * The memory limit per session, in MB. It must exceed the session's windows plus the write-ahead bytes, because Node.js
 * rejects streams beyond it.
 */
const sessionMemoryMax = 256;
const headerListBytesMax = 16_384;

export type ConnectionSocket = Http2Session['socket'];

export const messagesPath = '/logboom.link.v1/messages';
export const dataPath = '/logboom.link.v1/data';
export const callPathPrefix = '/logboom.link.v1/call/';
export const timeoutHeader = 'logboom-timeout-ms';
export const answerHeader = 'logboom-answer-id';
export const { NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } = constants;

function settings({ streamWindowBytes, callsMax }: LinkOptions): Settings {
  return {
    enablePush: false,
    initialWindowSize: streamWindowBytes,
    maxFrameSize: 1 << 20,
    maxHeaderListSize: headerListBytesMax,
    // The two extra streams are for the message stream and its replacement.
    maxConcurrentStreams: callsMax + 2,
  };
}

export function tlsOptions({ certificate, key, certificateAuthority }: LinkTls): {
  cert: Buffer;
  key: Buffer;
  ca: Buffer;
  minVersion: 'TLSv1.3';
  rejectUnauthorized: true;
} {
  return {
    cert: Buffer.from(certificate),
    key: Buffer.from(key),
    ca: Buffer.from(certificateAuthority),
    minVersion: 'TLSv1.3',
    rejectUnauthorized: true,
  };
}

export interface OpenedSession {
  readonly session: ClientHttp2Session;
  /**
   * Destroys the session and aborts a pending connect. Destroying only the session would wait for the connect, which
   * takes minutes if the host is gone, and would keep a stopped process from exiting.
   */
  readonly destroy: () => void;
}

/** Starts connecting a session. The caller must handle its errors. */
export function openSession({ options, tls }: LinkParts, address: NodeAddress): OpenedSession {
  // The authority is an object, because a string would have to be a valid URL. Some hosts are not valid in one, such as
  // `node.1` or an address with a zone.
  const authority = {
    protocol: tls === undefined ? 'http:' : 'https:',
    hostname: address.host,
    port: String(address.port),
  };
  const attempt = new AbortController();
  // `connect` passes this option on to the socket, but its types omit socket options.
  const socketOptions = { signal: attempt.signal };
  const session = connect(authority as URL, {
    settings: settings(options),
    maxSessionMemory: sessionMemoryMax,
    ...socketOptions,
    ...(tls === undefined ? {} : tlsOptions(tls)),
    ...(tls?.serverName === undefined ? {} : expecting(tls.serverName)),
  });
  limitLinger(session);
  session.once('connect', (_session, socket) => {
    // Small messages must not wait for acknowledgements of others.
    socket.setNoDelay(true);
    session.setLocalWindowSize(options.sessionWindowBytes);
  });
  const destroy = (): void => {
    const { connecting } = session;
    destroySoon(session);
    if (connecting) attempt.abort();
  };
  return { session, destroy };
}

/**
 * Destroys a session after the current event. If a session with other open streams is destroyed inside an event caused
 * by a received frame (a stream reset or GOAWAY), Node.js writes its pending data in an endless loop: the process
 * spins, and its memory grows until it is killed. Seen with Node 20.20 in `Http2Session::CopyDataIntoOutgoing`.
 */
export function destroySoon(session: Http2Session): void {
  afterThisEvent(() => session.destroy());
}

/** Runs `work` after the current event (see `destroySoon`), and keeps the process alive until then. */
export function afterThisEvent(work: () => void): void {
  // oxlint-disable-next-line no-restricted-globals -- the simulator has links of its own in the place of Node's HTTP/2
  setImmediate(work);
}

export function makeServer({ options, tls }: LinkParts): Http2Server | Http2SecureServer {
  const common = { settings: settings(options), maxSessionMemory: sessionMemoryMax };
  const server =
    tls === undefined
      ? createServer(common)
      : createSecureServer({
          ...common,
          ...tlsOptions(tls),
          requestCert: true,
          handshakeTimeout: options.connectTimeoutMs,
        });
  server.maxConnections = options.sessionsMax;
  server.on('connection', (socket: ConnectionSocket) => socket.setNoDelay(true));
  server.on('session', (session) => session.setLocalWindowSize(options.sessionWindowBytes));
  server.on('session', limitLinger);
  return server;
}

/** Formats an address as `127.0.0.1:7400` or `[::1]:7400`. */
export function formatNodeAddress({ host, port }: NodeAddress): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** An IP address may not be sent as a server name, and Node 26 refuses to. */
function expecting(name: string): Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'> {
  if (isIP(name) === 0) return { servername: name };
  return { checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate) };
}
