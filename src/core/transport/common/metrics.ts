/** Every metric of the links between nodes; docs/reference/metrics.md is made from the names and help texts. */
import { latencyBoundsSeconds, type Metrics } from '../../../lib/base/ports/metrics.js';

export type LinkMetrics = Readonly<ReturnType<typeof linkMetrics>>;

export function linkMetrics(metrics: Metrics) {
  return {
    sentMessages: metrics.counter('logboom_link_sent_messages_total', 'Raft messages sent, by peer.'),
    sentBytes: metrics.counter('logboom_link_sent_bytes_total', 'Bytes of Raft message frames sent, by peer.'),
    sentFrames: metrics.counter('logboom_link_sent_frames_total', 'Frames of Raft messages sent, by peer.'),
    receivedMessages: metrics.counter('logboom_link_received_messages_total', 'Raft messages received, by peer.'),
    receivedBytes: metrics.counter(
      'logboom_link_received_bytes_total',
      'Bytes of Raft message frames received, by peer.',
    ),
    droppedMessages: metrics.counter(
      'logboom_link_dropped_messages_total',
      'Raft messages dropped because the peer was unreachable or its queue was full, by peer.',
    ),
    connected: metrics.gauge('logboom_link_connected', '1 while this node can send to the peer.'),
    queueBytes: metrics.gauge('logboom_link_queue_bytes', 'Bytes of Raft messages queued for the peer.'),
    ended: metrics.counter(
      'logboom_link_ended_total',
      'Peer connections that closed and connection attempts that failed, by peer and reason.',
    ),
    refused: metrics.counter(
      'logboom_link_refused_total',
      'Incoming HTTP/2 streams on the peer port that were rejected, by reason.',
    ),
    roundTripSeconds: metrics.histogram(
      'logboom_link_round_trip_seconds',
      'Round-trip time of pings to peers.',
      latencyBoundsSeconds,
    ),
    calls: metrics.counter(
      'logboom_link_calls_total',
      'Completed calls to other nodes, by method and reason (OK or an error reason).',
    ),
    callSeconds: metrics.histogram(
      'logboom_link_call_seconds',
      'Duration of successful unary calls to other nodes.',
      latencyBoundsSeconds,
    ),
    served: metrics.counter(
      'logboom_link_served_calls_total',
      'Calls from other nodes that this node answered, by method and reason (OK or an error reason).',
    ),
  };
}
