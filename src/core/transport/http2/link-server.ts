import type { X509Certificate } from 'node:crypto';
import type {
  Http2SecureServer,
  Http2Server,
  IncomingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from 'node:http2';
import { listenHost } from '../../../lib/base/address.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import { encodeError } from '../common/error-codec.js';
import { isPartOfJoin, linkFailure, missingMethod, nodeUnreachable } from '../common/failures.js';
import { encodeFrame, FrameKind } from '../common/frame.js';
import { hellosDisagree, helloHeaders, isMember, readHello, type Hello, type MemberHello } from '../common/identity.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import type { CallMethod, LinkParts, NodeAddress } from '../common/types.js';
import { certificateRefusal, isCertifiedFor as isNameCertified } from './certified-names.js';
import { IncomingPeerCall, type SendAnswer } from './incoming-call.js';
import { IncomingMessages } from './incoming-messages.js';
import type { Received } from './peer-link.js';
import { SessionWatch } from './session-watch.js';
import {
  afterThisEvent,
  callPathPrefix,
  dataPath,
  formatNodeAddress,
  makeServer,
  messagesPath,
  tlsOptions,
  type ConnectionSocket,
} from './sessions.js';
import { writeFrames } from './frame-stream.js';

type TLSSocket = Extract<ConnectionSocket, { getPeerX509Certificate: unknown }>;

interface IncomingSession {
  /** Whether a cluster member has been admitted on this session. */
  isAdmitted: boolean;
  calls: number;
  /** The peer's certificate, signed by the CA; undefined without TLS. */
  readonly certificate: X509Certificate | undefined;
  readonly watch: SessionWatch;
  handshakeTimer: Timer | undefined;
}

export interface LinkServerEvents {
  /** A member has opened its stream of messages to this node. */
  onPeer(hello: MemberHello): void;
  onAnswer(from: NodeId, answerId: number, body: Uint8Array): void;
  readonly sendAnswer: SendAnswer;
}

/** The listener for peer connections: authenticates peers, receives their messages and serves their calls. */
export class LinkServer {
  readonly #parts: LinkParts;
  readonly #listenAddress: NodeAddress;
  readonly #methods: ReadonlyMap<string, CallMethod>;
  readonly #events: LinkServerEvents;
  readonly #server: Http2Server | Http2SecureServer;
  readonly #sessions = new Map<ServerHttp2Session, IncomingSession>();
  /** All connections, including those without an HTTP/2 session yet. */
  readonly #sockets = new Set<ConnectionSocket>();
  /** The stream of each peer's newest control connection. */
  readonly #streams = new Map<NodeId, IncomingMessages>();
  readonly #received = new Map<NodeId, { messages: number; bytes: number }>();
  readonly #calls = new Set<IncomingPeerCall>();
  readonly #refusalLog: LogRate;
  #isStopping = false;

  constructor(
    parts: LinkParts,
    listenAddress: NodeAddress,
    methods: ReadonlyMap<string, CallMethod>,
    events: LinkServerEvents,
  ) {
    this.#parts = parts;
    this.#listenAddress = listenAddress;
    this.#methods = methods;
    this.#events = events;
    this.#refusalLog = new LogRate(parts.options.refusalLogIntervalMs);
    this.#server = makeServer(parts);
    this.#server.on('connection', (socket: ConnectionSocket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
    });
    this.#server.on('session', (session) => this.#onSession(session));
    this.#server.on('stream', (stream, headers) => this.#onStream(stream, headers));
    const { logger } = parts.environment;
    this.#server.on('sessionError', (error) => logger.debug('peer connection lost', { error }));
    // Without a listener, garbage from an unknown caller would be an uncaught error.
    this.#server.on('tlsClientError', (error) => logger.debug('a TLS handshake failed', { error }));
  }

  /**
   * Starts listening, and returns the bound address.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  run(): Promise<NodeAddress> {
    const { host, port } = this.#listenAddress;
    return new Promise((resolve, reject) => {
      const onError = (error: Error): void => reject(listenError(error, this.#listenAddress));
      this.#server.once('error', onError);
      this.#server.listen(port, listenHost(host), () => {
        this.#server.off('error', onError);
        const { logger } = this.#parts.environment;
        this.#server.on('error', (error) => logger.error('peer listener error', { error }));
        const address = this.#server.address();
        resolve({ host, port: typeof address === 'object' && address !== null ? address.port : port });
      });
    });
  }

  renewTls(): void {
    const { tls } = this.#parts;
    if (tls !== undefined) (this.#server as Http2SecureServer).setSecureContext(tlsOptions(tls));
  }

  receivedFrom(nodeId: NodeId): Received {
    return this.#received.get(nodeId) ?? { messages: 0, bytes: 0 };
  }

  forget(nodeId: NodeId): void {
    this.#streams.get(nodeId)?.close();
    this.#streams.delete(nodeId);
    this.#received.delete(nodeId);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const call of this.#calls) call.cancel(shuttingDown());
    const closed = this.#server.listening
      ? new Promise<void>((resolve) => this.#server.close(() => resolve()))
      : Promise.resolve();
    // The sessions are destroyed after the current event, because the caller may be handling a frame; see
    // `destroySoon`.
    await new Promise<void>((resolve) => afterThisEvent(resolve));
    for (const session of this.#sessions.keys()) session.destroy();
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #onSession(session: ServerHttp2Session): void {
    const { environment, options } = this.#parts;
    const events = { onRoundTrip: () => {}, onDead: () => session.destroy() };
    const state: IncomingSession = {
      isAdmitted: false,
      calls: 0,
      certificate: peerCertificate(session),
      watch: new SessionWatch(session, environment.clock, options, events),
      handshakeTimer: undefined,
    };
    this.#sessions.set(session, state);
    session.on('close', () => {
      state.watch.stop();
      state.handshakeTimer?.cancel();
      this.#sessions.delete(session);
    });
    session.on('error', () => {});
    state.watch.run();
    this.#limitUnauthenticated(session, state);
  }

  /** Closes a session that has not been admitted after the handshake timeout, unless it has a call in flight. */
  #limitUnauthenticated(session: ServerHttp2Session, state: IncomingSession): void {
    const { environment, options } = this.#parts;
    state.handshakeTimer = environment.clock.setTimer(options.handshakeTimeoutMs, () => {
      if (state.isAdmitted) return;
      if (state.calls > 0) this.#limitUnauthenticated(session, state);
      else session.destroy();
    });
  }

  #onStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    // An error also closes the stream, and the close is handled.
    stream.on('error', () => {});
    const state = stream.session === undefined ? undefined : this.#sessions.get(stream.session as ServerHttp2Session);
    if (state === undefined) return stream.close();
    try {
      const path = String(headers[':path']);
      if (path === messagesPath) this.#offerMessages(stream, state, headers);
      else if (path === dataPath) this.#acceptData(stream, state, headers);
      else this.#acceptCall(stream, state, headers, path);
    } catch (error) {
      this.#refuse(stream, linkFailure(error, 'not-sent'));
    }
  }

  /** @throws LogboomError the reason why the other node is refused */
  #admit(headers: IncomingHttpHeaders, { certificate }: IncomingSession, access: CallMethod['access']): Hello {
    const { host, tls } = this.#parts;
    const hello = readHello(headers);
    // During a join, one node learns of the other first. The other has no name yet to check a certificate against.
    if (access === 'members' && isMember(hello) && tls?.namesOf(hello.nodeId).length === 0)
      throw unknownPeer(hello, host.identity().clusterId !== undefined);
    // Check the certificate before trusting anything that the peer claims about itself.
    const rejection = access === 'certified' ? undefined : tls && certificateRefusal(tls, certificate, hello);
    if (rejection !== undefined) throw rejection;
    const disagreement = hellosDisagree(host.identity(), hello, access === 'members' ? 'members' : 'open');
    if (disagreement !== undefined) throw disagreement;
    const refusal = access === 'members' && isMember(hello) ? host.admit(hello) : undefined;
    if (refusal !== undefined) throw refusal;
    return hello;
  }

  #offerMessages(stream: ServerHttp2Stream, state: IncomingSession, headers: IncomingHttpHeaders): void {
    const hello = this.#admit(headers, state, 'members');
    if (!isMember(hello)) return stream.close();
    if (!this.#holdIfTwin(stream, headers, hello)) this.#acceptMessages(stream, state, hello);
  }

  /**
   * A restarted peer replaces its previous process, whose connection may still look open. That process must have exited
   * before the new one could open the data directory. So if it answers a ping sent now, two copies of the directory are
   * running, and the new stream is rejected, whether it carries messages or a call.
   *
   * @returns whether the stream waits for that ping
   */
  #holdIfTwin(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, hello: MemberHello): boolean {
    const { nodeId } = hello;
    const before = this.#streams.get(nodeId);
    if (before?.isOfTwin(hello) !== true) return false;
    const decide = (isAlive: boolean): void => {
      if (stream.closed || stream.destroyed) return;
      if (isAlive) throw runsTwice(hello);
      before.close();
      if (this.#streams.get(nodeId) === before) this.#streams.delete(nodeId);
      // Check again: another stream may have arrived meanwhile, or the node may have been removed.
      this.#onStream(stream, headers);
    };
    before
      .isAlive()
      .then(decide)
      .catch((error: unknown) => this.#refuse(stream, linkFailure(error, 'not-sent')));
    return true;
  }

  #acceptMessages(stream: ServerHttp2Stream, state: IncomingSession, hello: MemberHello): void {
    const { nodeId } = hello;
    const incoming = this.#receive(stream, state, hello);
    this.#streams.get(nodeId)?.close();
    this.#streams.set(nodeId, incoming);
    stream.once('close', () => {
      if (this.#streams.get(nodeId) === incoming) this.#streams.delete(nodeId);
      incoming.closeData();
    });
    this.#events.onPeer(hello);
  }

  /** A data connection ends with its control connection, which has passed the check for twins, and which is watched. */
  #acceptData(stream: ServerHttp2Stream, state: IncomingSession, headers: IncomingHttpHeaders): void {
    const hello = this.#admit(headers, state, 'members');
    if (!isMember(hello)) return stream.close();
    const control = this.#streams.get(hello.nodeId);
    if (control?.isFromProcess(hello) !== true || control.data !== undefined)
      throw nodeUnreachable('the control connection has ended before its data connection was made', 'not-sent');
    state.watch.stop();
    control.data = this.#receive(stream, state, hello);
  }

  #receive(stream: ServerHttp2Stream, state: IncomingSession, hello: MemberHello): IncomingMessages {
    const { nodeId } = hello;
    state.isAdmitted = true;
    const counts = this.#received.get(nodeId) ?? { messages: 0, bytes: 0 };
    this.#received.set(nodeId, counts);
    const labels = { peer: String(nodeId) };
    const { metrics } = this.#parts;
    const incoming = new IncomingMessages(this.#parts, stream, hello, {
      onReceived: (messages, bytes) => {
        counts.messages += messages;
        counts.bytes += bytes;
        metrics.receivedMessages.add(messages, labels);
        metrics.receivedBytes.add(bytes, labels);
      },
      onAnswer: (answerId, body) => this.#events.onAnswer(nodeId, answerId, body),
    });
    this.#greet(stream, hello);
    incoming.run();
    return incoming;
  }

  #acceptCall(stream: ServerHttp2Stream, state: IncomingSession, headers: IncomingHttpHeaders, path: string): void {
    const name = path.startsWith(callPathPrefix) ? path.slice(callPathPrefix.length) : '';
    const method = this.#methods.get(name);
    const hello = this.#admit(headers, state, method?.access ?? 'members');
    if (method === undefined) throw missingMethod(name, this.#parts.host.isStarting);
    if (method.access === 'members' && isMember(hello) && this.#holdIfTwin(stream, headers, hello)) return;
    if (this.#isStopping) throw shuttingDown();
    const { callsMax } = this.#parts.options;
    if (state.calls >= callsMax) {
      throw new LogboomError(
        'QUEUE_FULL',
        `the peer is already serving ${callsMax} calls from this node; retry later`,
        {
          facts: { callsMax },
          retryAfterMs: 50,
        },
      );
    }
    if (method.access === 'members') state.isAdmitted = true;
    this.#greet(stream, hello);
    const call = new IncomingPeerCall(this.#parts, stream, name, method, this.#events.sendAnswer);
    void this.#serve(call, state, name, hello, headers);
  }

  async #serve(
    call: IncomingPeerCall,
    state: IncomingSession,
    method: string,
    hello: Hello,
    headers: IncomingHttpHeaders,
  ): Promise<void> {
    state.calls += 1;
    this.#calls.add(call);
    const { certificate } = state;
    const isCertifiedFor =
      this.#parts.tls === undefined
        ? undefined
        : (host: string): boolean => certificate !== undefined && isNameCertified(certificate, host);
    const reason = await call.serve(hello, headers, isCertifiedFor);
    state.calls -= 1;
    this.#calls.delete(call);
    this.#parts.metrics.served.add(1, { method, reason });
  }

  #greet(stream: ServerHttp2Stream, hello: Hello): void {
    stream.respond({ ':status': 200, ...helloHeaders(this.#parts.host.identity(), hello.nodeId) });
  }

  #refuse(stream: ServerHttp2Stream, error: LogboomError): void {
    const { environment, metrics, host } = this.#parts;
    metrics.refused.add(1, { reason: error.reason });
    const heldBack = this.#refusalLog.take(environment.clock.monotonicMs());
    if (heldBack !== undefined) {
      const remote = stream.session?.socket.remoteAddress;
      const fields = { remote, reason: error.reason, detail: error.message, heldBack };
      if (isPartOfJoin(error, heldBack)) environment.logger.info('peer called before this node has joined', { remote });
      else environment.logger.warn('peer stream rejected', fields);
    }
    if (stream.closed || stream.destroyed) return;
    stream.respond({ ':status': 403, ...helloHeaders(host.identity(), undefined) });
    stream.resume();
    writeFrames(stream, [encodeFrame(environment.crc32, FrameKind.error, encodeError(error))]);
    stream.end(() => stream.close());
  }
}

function peerCertificate({ socket }: ServerHttp2Session): X509Certificate | undefined {
  // An `in` check would fail: a session's socket is a proxy that forwards property reads, but not `in` checks.
  return (socket as Partial<Pick<TLSSocket, 'getPeerX509Certificate'>>).getPeerX509Certificate?.();
}

function unknownPeer({ nodeId }: MemberHello, hasCluster: boolean): LogboomError {
  return new LogboomError(
    hasCluster ? 'NODE_NOT_FOUND' : 'CLUSTER_NOT_FORMED',
    `the called node does not know node ${nodeId} as a member, which is normal for a moment while one of them joins`,
    { facts: { node: nodeId } },
  );
}

function runsTwice({ nodeId, incarnation }: MemberHello): LogboomError {
  return new LogboomError(
    'NODE_RUNS_TWICE',
    `another process runs as node ${nodeId} with a copy of the same data directory (incarnation ${incarnation}): ` +
      'stop the one that was started with the copy, and delete that copy. It lacks the writes that the node has ' +
      'acknowledged since it was made',
    { facts: { node: nodeId, incarnation } },
  );
}

function shuttingDown(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the other node is stopping', { retryAfterMs: 100 });
}

function listenError(error: Error, address: NodeAddress): LogboomError {
  const at = formatNodeAddress(address);
  const options = { facts: { address: at }, cause: error };
  return 'code' in error && error.code === 'EADDRINUSE'
    ? new LogboomError(
        'ADDRESS_IN_USE',
        `the peer address ${at} is in use by another process: stop it, or set cluster.linkPort to another port`,
        options,
      )
    : new LogboomError(
        'CONFIGURATION_INVALID',
        `cannot listen on ${at} for peer connections: ${error.message}`,
        options,
      );
}
