/** The listener for PostgreSQL clients. It takes a connection through TLS and authentication to its session. */
import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { LogboomError } from '../../../lib/base/errors.js';
import { shuttingDown } from '../../../server/api/for-protocols.js';
import { linkAbort } from '../../../lib/async/abort.js';
import { listenerAddress } from '../../../server/config/index.js';
import { formatAddress } from '../../../lib/platform/listen.js';
import { databaseName } from '../../sql/common/sql.js';
import type { Listener, ListenerParts, ListenerTls } from '../common/listener.js';
import { withPeer } from '../common/node-receiver.js';
import { TcpConnection, TcpServer } from '../common/tcp-server.js';
import { PostgresMetrics, PostgresSession } from './session.js';
import { initialSettings, warningOf, withSetting, type Settings } from './settings.js';
import { authenticationOk, backendKey, negotiateVersion, passwordRequest, report } from './wire/backend.js';
import { Channel } from './wire/channel.js';
import { decodeGreeting, decodeRequest, type Greeting } from './wire/frontend.js';
import { asPostgresError, PostgresError, protocolViolation, shown, SqlState } from './wire/sql-state.js';

const keyMax = 2 ** 31;
const clientLeft = new LogboomError('CANCELLED', 'the client has closed the connection');

export class PostgresListener implements Listener {
  readonly #parts: ListenerParts;
  readonly #tcp: TcpServer;
  readonly #tls: TlsUpgrade | undefined;
  readonly #metrics: PostgresMetrics;
  /** The sessions are indexed by the id that a client sends in a cancel request. */
  readonly #sessions = new Map<number, { readonly secret: number; readonly session: PostgresSession }>();
  readonly #draining = new AbortController();

  constructor(parts: ListenerParts) {
    const { environment, configuration, sink, tls } = parts;
    const { connections, receiveTimeoutMs } = configuration.ingest;
    const refused = (error: unknown, peer?: string): void => sink.refused('postgres', withPeer(error, peer));
    const address = listenerAddress(configuration, 'postgres');
    setMaxListeners(0, this.#draining.signal);
    this.#parts = parts;
    this.#metrics = new PostgresMetrics(environment.metrics);
    this.#tls = tls && new TlsUpgrade(tls, receiveTimeoutMs, refused);
    this.#tcp = new TcpServer(
      { ...address, clock: environment.clock, tls: undefined, connections, receiveTimeoutMs, sink: { refused } },
      'postgres',
      (connection) => this.#serve(connection, false),
    );
  }

  /** Returns a URL that psql takes. */
  async run(): Promise<string> {
    const { address, port } = await this.#tcp.listen();
    return `postgresql://${formatAddress(address, port)}/${databaseName}`;
  }

  /**
   * Running statements are finished. Connections are notified by the signal, because `TcpServer` does not know those
   * that were upgraded to TLS.
   */
  drain(): Promise<void> {
    this.#draining.abort(shuttingDown());
    return this.#tcp.drain(() => {});
  }

  stop(): void {
    this.#tcp.stop();
  }

  /** Rejects if the connection ends with a fault, which is also reported to the client. */
  async #serve(connection: TcpConnection, isSecure: boolean): Promise<void> {
    const channel = new Channel(connection);
    const closing = new AbortController();
    closing.signal.addEventListener('abort', () => connection.stopReading(0, 0));
    const unlink = linkAbort(closing, this.#draining.signal);
    try {
      const startup = await this.#greet(channel, isSecure);
      if (startup !== undefined) await this.#admit(channel, startup);
      if (startup !== undefined) this.#draining.signal.throwIfAborted();
    } catch (error) {
      const failure = asPostgresError(error);
      if (error === clientLeft) return;
      if (failure === undefined) throw error;
      this.#metrics.errors.add(1, { sqlstate: failure.state });
      channel.send(report('FATAL', failure));
      await channel.flush();
      if (failure.state === SqlState.shuttingDown) return;
      const reason = failure.state === SqlState.tooManyConnections ? 'QUEUE_FULL' : 'INVALID_ARGUMENT';
      throw error instanceof PostgresError ? new LogboomError(reason, error.message) : error;
    } finally {
      unlink();
    }
  }

  /** Returns undefined if nothing is left to do on this channel. */
  async #greet(channel: Channel, isSecure: boolean): Promise<Startup | undefined> {
    for (const offers = new Set(isSecure ? [] : ['ssl', 'gss']); ;) {
      const body = await channel.greeting();
      if (body === undefined) return undefined;
      const greeting = decodeGreeting(body);
      // Most clients cancel without TLS, whatever their session has.
      if (greeting.type === 'cancel') {
        const target = this.#sessions.get(greeting.id);
        if (target?.secret === greeting.secret) target.session.cancel();
        return undefined;
      }
      if (greeting.type === 'startup') {
        if (isSecure || this.#tls === undefined) return greeting;
        throw new PostgresError(
          SqlState.invalidAuthorization,
          'this node requires TLS: connect with sslmode=verify-full',
        );
      }
      if (!offers.delete(greeting.type)) throw protocolViolation('the client has asked for encryption twice');
      if (channel.hasUnread)
        throw protocolViolation('the client has sent more before its request for encryption was answered');
      if (greeting.type === 'ssl' && this.#tls !== undefined) {
        await this.#serveSecurely(channel.connection, this.#tls);
        return undefined;
      }
      channel.send(Buffer.from('N'));
      await channel.flush();
    }
  }

  /** This method never rejects, because an error must not be written to the plain socket once TLS has begun. */
  async #serveSecurely(plain: TcpConnection, tls: TlsUpgrade): Promise<void> {
    const { environment, configuration, sink } = this.#parts;
    plain.socket.write('S');
    const socket = await tls.secure(plain.socket);
    if (socket === undefined) return;
    const closed = new Promise((resolve) => socket.once('close', resolve));
    const connection = new TcpConnection(socket, environment.clock, configuration.ingest.receiveTimeoutMs);
    await this.#serve(connection, true).catch((error: unknown) =>
      sink.refused('postgres', withPeer(error, plain.peer)),
    );
    if (socket.destroyed) return;
    connection.close();
    await closed;
  }

  async #admit(channel: Channel, startup: Startup): Promise<void> {
    const { authenticator } = this.#parts;
    const { connection } = channel;
    negotiate(channel, startup);
    const authorization = authenticator.isOpen ? undefined : await askForToken(channel);
    if (authorization === undefined && !authenticator.isOpen) return;
    const ended = new AbortController();
    const end = (cause: LogboomError): void => {
      ended.abort(cause);
      connection.stopReading(0, 0);
    };
    const caller = authenticator.enter('PostgreSQL', authorization, end);
    for (const event of ['end', 'close']) connection.socket.once(event, () => end(clientLeft));
    connection.socket.on('readable', () => {
      if (!this.#draining.signal.aborted) channel.readAhead();
    });
    try {
      const user = caller.name ?? startup.parameters.get('user')?.slice(0, 63) ?? '';
      const id = this.#freeId();
      const secret = randomInt(keyMax);
      const facts = { id, user, authorization, settings: settingsOf(startup), ended: ended.signal };
      const session = new PostgresSession({ ...this.#parts, ...facts, metrics: this.#metrics, channel });
      this.#metrics.sessions.set(this.#sessions.set(id, { secret, session }).size);
      channel.send(authenticationOk, backendKey(id, secret));
      for (const warning of warningsOf(startup)) channel.send(report('WARNING', warning));
      await session.run().finally(() => {
        this.#sessions.delete(id);
        this.#metrics.sessions.set(this.#sessions.size);
      });
    } finally {
      caller.leave();
    }
  }

  /** The id is random, so that it is as hard to guess as the secret. */
  #freeId(): number {
    const { connections } = this.#parts.configuration.postgres;
    if (this.#sessions.size >= connections) {
      throw new PostgresError(
        SqlState.tooManyConnections,
        `the node has as many sessions as postgres.connections (${connections}) allows`,
      );
    }
    for (;;) {
      const id = randomInt(1, keyMax);
      if (!this.#sessions.has(id)) return id;
    }
  }
}

type Startup = Greeting & { readonly type: 'startup' };

const isProtocolOption = (name: string): boolean => name.startsWith('_pq_.');

function negotiate(channel: Channel, { minorVersion, parameters }: Startup): void {
  const options = [...parameters.keys()].filter(isProtocolOption);
  if (minorVersion > 0 || options.length > 0) channel.send(negotiateVersion(options));
}

/**
 * Returns the header that carries the token, or undefined if the client leaves, as psql does to ask its user. The
 * password is sent in clear text, because SCRAM would need a verifier, and the node knows only the token's digest.
 */
async function askForToken(channel: Channel): Promise<string | undefined> {
  channel.send(passwordRequest);
  await channel.flush();
  const frame = await channel.credentials();
  const request = frame && decodeRequest(frame.type, frame.body);
  if (request === undefined || request.type === 'terminate') return undefined;
  if (request.type !== 'password') throw protocolViolation('the client must send its password first');
  if (/^[!-~]+$/.test(request.password)) return `Bearer ${request.password}`;
  throw new LogboomError('TOKEN_MISSING', 'the password must be a token and nothing else');
}

/** `options` has `-c NAME=VALUE` or `--NAME=VALUE`, with a backslash before a space in a value. */
function settingsInOptions(options: string): [string, string][] {
  const words = (options.match(/(?:\\.|[^\s\\])+/gs) ?? []).filter((word) => word !== '-c');
  return words.map((word) => {
    const [, name, value = ''] = /^(?:-c|--)?([^=]+)=(.*)$/s.exec(word.replace(/\\(.)/gs, '$1')) ?? [];
    if (name !== undefined) return [name.replaceAll('-', '_'), value];
    throw new PostgresError(SqlState.syntaxError, `cannot read the option ${shown(word)}: write -c NAME=VALUE`);
  });
}

function givenSettingsOf({ parameters }: Startup): [name: string, value: string][] {
  const own = [...parameters].filter(
    ([name]) => !['user', 'database', 'options'].includes(name) && !isProtocolOption(name),
  );
  return [...settingsInOptions(parameters.get('options') ?? ''), ...own];
}

const settingsOf = (startup: Startup): Settings =>
  givenSettingsOf(startup).reduce((settings, [name, value]) => withSetting(settings, name, value), initialSettings);

const warningsOf = (startup: Startup): PostgresError[] =>
  givenSettingsOf(startup).flatMap(([name, value]) => warningOf(name, value) ?? []);

/** A TLS socket does not expose which socket it wraps, but has the same addresses. */
const keyOf = (socket: Socket): string => [socket.localAddress, socket.remoteAddress, socket.remotePort].join(' ');

/**
 * TLS on a connection that began without it. Sockets go through a `tls.Server` that does not listen, because only a server
 * verifies client certificates: a `TLSSocket` by itself asks for one and accepts any.
 */
class TlsUpgrade {
  readonly #server: Server;
  readonly #waiting = new Map<string, (socket: TLSSocket) => void>();

  constructor(tls: ListenerTls, handshakeTimeout: number, refused: (error: LogboomError, peer?: string) => void) {
    const server = createServer({ ...tls.options(), handshakeTimeout }, (socket) =>
      (this.#waiting.get(keyOf(socket)) ?? (() => socket.destroy()))(socket),
    );
    tls.onRenewal(() => server.setSecureContext(tls.options()));
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
      const cause = (socket.authorizationError as unknown as string | null) ?? error.code ?? error.message;
      refused(new LogboomError('INVALID_ARGUMENT', `the TLS handshake failed: ${cause}`), socket.remoteAddress);
      socket.destroy();
    });
    this.#server = server;
  }

  /** Returns undefined if the handshake fails. The failure is reported to `refused`. */
  secure(socket: Socket): Promise<TLSSocket | undefined> {
    const key = keyOf(socket);
    return new Promise<TLSSocket | undefined>((resolve) => {
      if (socket.destroyed || socket.readableEnded) return resolve(undefined);
      // A handshake that the client has left would otherwise last until its timeout.
      socket.allowHalfOpen = false;
      this.#waiting.set(key, (secured) => {
        secured.allowHalfOpen = true;
        resolve(secured);
      });
      socket.once('close', () => resolve(undefined));
      this.#server.emit('connection', socket);
    }).finally(() => this.#waiting.delete(key));
  }
}
