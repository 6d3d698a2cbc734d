/**
 * Keepalive pings on a connection that is being closed.
 *
 * After a GOAWAY the calls in flight go on, and HTTP/2 allows pings as before (RFC 9113, 6.8). Node refuses to send one, and
 * grpc-js takes that for a peer that is gone: a ping that falls due while a node drains would cut off every call of its
 * connection, with an unknown outcome. Both its clients and its servers do so.
 */
import type { Client } from '@grpc/grpc-js';
import type { LingeringSession } from '../../lib/async/session-linger.js';

/** The part of Node's HTTP/2 session that the client uses. */
interface Http2Session extends LingeringSession {
  readonly closed: boolean;
  ping(onAnswer: (error: Error | null) => void): boolean;
}

/** Pings of the session are sent until it is destroyed. */
export function pingAfterGoaway(session: Http2Session): void {
  const asIfOpen = Object.create(session, { closed: { value: false } }) as Http2Session;
  const ping = session.ping.bind(session);
  const pingAsIfOpen = session.ping.bind(asIfOpen);
  // An open session takes the public way, so a change in Node can affect only connections that are closing.
  session.ping = (...parameters) => (session.closed ? pingAsIfOpen : ping)(...parameters);
}

/** The part of a connection of grpc-js that the client uses. */
interface Transport {
  readonly session: Http2Session;
  keepaliveWithoutCalls: boolean;
  maybeStartKeepalivePingTimer(): void;
  shutdown(): void;
}

/**
 * grpc-js pings only during calls. A connection that it has shut down stays open until its last write ends, so without a
 * ping it would wait forever for a peer that has stopped reading.
 */
export function pingAfterShutdown(transport: Transport): void {
  const shutdown = transport.shutdown.bind(transport);
  transport.shutdown = () => {
    shutdown();
    transport.keepaliveWithoutCalls = true;
    transport.maybeStartKeepalivePingTimer();
  };
}

interface Connector {
  connect?(...parameters: unknown[]): Promise<Partial<Transport>>;
}

interface ChannelInternals {
  readonly internalChannel?: {
    readonly subchannelPool?: { getOrCreateSubchannel?(...parameters: unknown[]): { readonly connector?: Connector } };
  };
}

/**
 * Reports each connection that a client makes; grpc-js has no public API for them. It reports none if the program has
 * installed a version of grpc-js with other private parts.
 *
 * @param client a new client, with `grpc.use_local_subchannel_pool`: other channels of the process are left alone
 */
export function watchTransports(client: Client, onTransport: (transport: Transport) => void): void {
  const pool = (client.getChannel() as ChannelInternals).internalChannel?.subchannelPool;
  if (pool?.getOrCreateSubchannel === undefined) return;
  const getOrCreate = pool.getOrCreateSubchannel.bind(pool);
  pool.getOrCreateSubchannel = (...parameters) => {
    const subchannel = getOrCreate(...parameters);
    if (subchannel.connector !== undefined) watchConnector(subchannel.connector, onTransport);
    return subchannel;
  };
}

function watchConnector(connector: Connector, onTransport: (transport: Transport) => void): void {
  const isWatched = Object.hasOwn(connector, 'connect');
  if (isWatched || connector.connect === undefined) return;
  const connect = connector.connect.bind(connector);
  connector.connect = async (...parameters) => {
    const transport = await connect(...parameters);
    if (isKnown(transport)) onTransport(transport);
    return transport;
  };
}

function isKnown(transport: Partial<Transport>): transport is Transport {
  return ['session', 'shutdown', 'maybeStartKeepalivePingTimer'].every((member) => member in transport);
}
