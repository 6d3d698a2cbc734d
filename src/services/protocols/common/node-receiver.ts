/** Runs a listener whose senders show no token: with the node's settings, its sink and a configured token. */
import { LogboomError } from '../../../lib/base/errors.js';
import { listenerAddress, type TokenlessListener } from '../../../server/config/index.js';
import { ConfiguredIdentity } from './configured-identity.js';
import type { Listener, ListenerParts } from './listener.js';
import type { ReceiverParts, ReceiverSink } from './receiver.js';

export function nodeReceiver(
  parts: ListenerParts,
  protocol: TokenlessListener,
  make: (parts: ReceiverParts, identity: ConfiguredIdentity) => Listener,
): Listener {
  const { environment, configuration, sink, workers } = parts;
  const identity = new ConfiguredIdentity(parts, protocol);
  // Only syslog has no acknowledgements, whose absence would make a sender try again.
  const holder = protocol === 'syslog' ? identity : undefined;
  const receiverSink: ReceiverSink = {
    bodyBytes: sink.limits.bodyBytes,
    get isMemoryAwaited() {
      return sink.isMemoryAwaited;
    },
    reserve: (bytes, signal) => sink.reserve(bytes, signal),
    write: (format, options, body) =>
      sink.write({ protocol, topic: identity.topic, format, options, body, holder, isPaced: true }, identity.context),
    waitForRateLimit: (signal) => sink.waitForRateLimit(identity.topic, { ...identity.context, signal }),
    refused: (error, peer) => sink.refused(protocol, withPeer(error, peer)),
    dropped: (messages, _bytes, error) => sink.dropped(protocol, messages, error),
  };
  const receiver: ReceiverParts = {
    ...listenerAddress(configuration, protocol),
    clock: environment.clock,
    sink: receiverSink,
    workers,
    tls: configuration[protocol].tls ? parts.tls : undefined,
    connections: configuration.ingest.connections,
    receiveTimeoutMs: configuration.ingest.receiveTimeoutMs,
    drainMs: configuration.shutdown.drainMs,
  };
  const listener = make(receiver, identity);
  return {
    run: () => identity.run().then(() => listener.run()),
    drain: () => listener.drain(),
    stop: async () => void (await Promise.all([listener.stop(), identity.stop()])),
  };
}

export function withPeer(error: unknown, peer: string | undefined): unknown {
  if (!(error instanceof LogboomError) || peer === undefined) return error;
  return new LogboomError(error.reason, `${peer}: ${error.message}`, { facts: error.facts });
}
