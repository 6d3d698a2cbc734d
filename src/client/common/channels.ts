/** gRPC connections by address: opened on first use, and replaced after a permanent failure. */
import type { EventEmitter } from 'node:events';
import { Client, connectivityState, type ChannelCredentials, type ChannelOptions } from '@grpc/grpc-js';
import { limitLinger } from '../../lib/async/session-linger.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { pingAfterGoaway, pingAfterShutdown, watchTransports } from './pings.js';
import { answerPingsByProgress, watchProgress, type WatchedSession } from '../../lib/async/signs-of-life.js';

/**
 * A connection attempt of grpc-js has no time limit: when a peer vanishes between accepting it and its first HTTP/2
 * frame, the channel refuses every call from then on. A channel that calls have found without a connection for this
 * long is therefore replaced; for a node that is really gone, that costs one more attempt.
 */
const unconnectedMsMax = 2000;
/**
 * The timeout for connecting when no further call arrives to notice the stuck channel, and the waiting call has no
 * deadline.
 */
const connectingMsMax = 10_000;

/**
 * A server accepts a limited number of concurrent calls per connection, 4,096 by default, and HTTP/2 silently queues
 * the rest. Long-lived calls, such as sessions and tails, get another connection well before that, so that the first
 * keeps capacity for all other calls.
 */
const lastingCallsMax = 1000;

interface Channel {
  readonly client: Client;
  /** When calls began to find no connection; undefined when the last call found one. */
  unconnectedSinceMs: number | undefined;
  lastingCalls: number;
}

const stateOf = ({ client }: Channel): connectivityState => client.getChannel().getConnectivityState(false);

/** Creates the gRPC client for one address, which connects on its first call. */
export type MakeGrpcClient = (address: string, credentials: ChannelCredentials, options: ChannelOptions) => Client;

/** The option for a function that gets the HTTP/2 session of each new connection. */
export const onSessionOption = 'logboom.on_session';

/** The newest connection of each client. Whoever makes a client keeps its entry current. */
export const sessions: WeakMap<Client, WatchedSession> = new WeakMap();

export const makeGrpcClient: MakeGrpcClient = (address, credentials, options) => {
  // Connections belong to this client and are gone when it is closed.
  const client = new Client(address, credentials, { ...options, 'grpc.use_local_subchannel_pool': 1 });
  const onSession = options[onSessionOption] as ((session: object) => void) | undefined;
  watchTransports(client, (transport) => {
    const { session } = transport;
    pingAfterGoaway(session);
    pingAfterShutdown(transport);
    limitLinger(session);
    if (!session.destroyed) onSession?.(session);
    answerPingsByProgress(session);
    sessions.set(client, session);
  });
  return client;
};

export interface ChannelPorts {
  readonly clock: Pick<Clock, 'monotonicMs' | 'setTimer'>;
  readonly makeGrpcClient: MakeGrpcClient;
}

export class Channels {
  /** Each address has one channel for everything, and further ones for long-lived calls. */
  readonly #channels = new Map<string, Channel[]>();
  readonly #options: ChannelOptions;
  readonly #credentials: () => ChannelCredentials;
  readonly #ports: ChannelPorts;

  /** @param credentials called for every connection that is made */
  constructor(options: ChannelOptions, credentials: () => ChannelCredentials, ports: ChannelPorts) {
    this.#options = options;
    this.#credentials = credentials;
    this.#ports = ports;
  }

  to(address: string): Client {
    return this.#channel(address, 0).client;
  }

  /** Returns a function that says whether the connection that `to` uses has advanced since this call. */
  watchProgress(address: string): () => boolean {
    const channel = this.#channels.get(address)?.[0];
    const session = channel && sessions.get(channel.client);
    return session === undefined ? () => false : watchProgress(session);
  }

  /** Makes a call that lasts until somebody ends it. */
  lasting<Call extends EventEmitter>(address: string, make: (client: Client) => Call): Call {
    const channels = this.#channels.get(address) ?? [];
    const free = channels.findIndex(({ lastingCalls }) => lastingCalls < lastingCallsMax);
    const index = free < 0 ? channels.length : free;
    const channel = this.#channel(address, index);
    const call = make(channel.client);
    channel.lastingCalls += 1;
    const timer = this.#ports.clock.setTimer(connectingMsMax, () => {
      if (stateOf(channel) === connectivityState.CONNECTING) this.#replace(address, index);
    });
    // The status event fires exactly once, however the call ends.
    call.once('status', () => {
      timer.cancel();
      channel.lastingCalls -= 1;
    });
    return call;
  }

  #channel(address: string, index: number): Channel {
    const known = this.#channels.get(address)?.[index];
    return known !== undefined && !this.#isGivenUp(known) ? known : this.#replace(address, index);
  }

  /** Calls that wait for the old channel to connect end as never sent; those that have begun go on. */
  #replace(address: string, index: number): Channel {
    const channels = this.#channels.get(address) ?? [];
    this.#channels.set(address, channels);
    channels[index]?.client.close();
    const client = this.#ports.makeGrpcClient(address, this.#credentials(), this.#options);
    const channel = { client, unconnectedSinceMs: undefined, lastingCalls: 0 };
    channels[index] = channel;
    return channel;
  }

  /** Applies changed credentials. Later calls open new connections, and calls in flight finish on the old ones. */
  renew(): void {
    this.close();
  }

  close(): void {
    for (const { client } of [...this.#channels.values()].flat()) client.close();
    this.#channels.clear();
  }

  #isGivenUp(channel: Channel): boolean {
    const nowMs = this.#ports.clock.monotonicMs();
    if (stateOf(channel) === connectivityState.READY) {
      channel.unconnectedSinceMs = undefined;
      return false;
    }
    channel.unconnectedSinceMs ??= nowMs;
    return nowMs - channel.unconnectedSinceMs >= unconnectedMsMax;
  }
}
