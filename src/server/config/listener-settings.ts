/** The settings of the protocol listeners, and of the ingest path and the worker threads that they share. */
import { gib, kib, mib, minuteMs, secondMs } from '../../lib/base/units.js';
import { bytes, durationMs, file, flag, flagOrAuto, integer, optional, text } from './setting-kinds.js';
import type { Setting } from './setting-kinds.js';

/** The default port of each listener, as an offset from the gRPC port. */
export const listenerPortOffsets = { api: 3, kafka: 4, postgres: 5, syslog: 6, lumberjack: 7, fluent: 8 } as const;
export type ListenerName = keyof typeof listenerPortOffsets;
/** The senders of these listeners cannot present a token. */
export type TokenlessListener = 'syslog' | 'lumberjack' | 'fluent';

type AddressSettings = Readonly<{
  enabled: Setting<boolean | 'auto'>;
  host: Setting<string>;
  port: Setting<number | undefined>;
}>;

function addressSettings(name: ListenerName, what: string): AddressSettings {
  return {
    enabled: flagOrAuto({
      default: false,
      description: `Enables the listener for ${what}. With auto, which "logboom dev" uses, the node skips the listener if its port is in use or it would not be secured.`,
    }),
    host: text({ default: '', defaultText: 'host', description: `Address to listen on for ${what}.` }),
    port: optional(integer, {
      min: 0,
      max: 65_535,
      defaultText: `port + ${listenerPortOffsets[name]}`,
      description: `Port for ${what}; 0 picks a free port.`,
    }),
  };
}

function identitySetting(what: string): Setting<string> {
  return file({
    description: `File with the token that authorizes appends from ${what}, whose senders cannot present one. Required if security.tokensFile is set.`,
  });
}

function tlsSetting(what: string): Setting<boolean> {
  return flag({ default: true, description: `Whether ${what} uses TLS when tls.certificateFile is set.` });
}

export const listenerSettings = {
  api: {
    ...addressSettings('api', 'the HTTP API, OTLP over HTTP and Loki push'),
    allowedHosts: text({
      default: '',
      lengthMax: 4096,
      description:
        'Comma-separated host names that the HTTP API accepts in the Host header, in addition to localhost and IP addresses. Applies only if the API has neither tokens nor TLS.',
    }),
    keepAliveMs: durationMs({
      default: 620_000,
      min: 1000,
      max: 24 * 60 * minuteMs,
      description:
        "How long the HTTP API keeps an idle connection. Keep it above a load balancer's own time (Google's is 600 s), or that will now and then answer 502.",
    }),
    traceUrl: text({
      default: '',
      lengthMax: 4096,
      description:
        'Link from a record in the console to a trace viewer, such as https://jaeger.example.com/trace/{trace_id}. Every token can read it.',
    }),
  },
  otlp: {
    grpc: flag({ default: false, description: 'Accepts OTLP logs on the gRPC port. "logboom dev" enables it.' }),
  },
  elasticsearch: {
    enabled: flag({
      default: false,
      description: 'Accepts bulk requests under /elasticsearch, if api.enabled is set too. "logboom dev" enables it.',
    }),
    version: text({ default: '8.19.0', min: 1, description: 'Version of Elasticsearch that senders are told.' }),
  },
  hec: {
    enabled: flag({
      default: false,
      description: 'Accepts Splunk HEC under /services/collector, if api.enabled is set too. "logboom dev" enables it.',
    }),
  },
  kafka: {
    ...addressSettings('kafka', 'Kafka clients'),
    advertisedAddress: text({
      default: '',
      defaultText: 'the host of advertisedAddresses, or the listen address',
      description:
        'HOST:PORT at which Kafka clients reach this node. After their first request they connect to the advertised address of every node.',
    }),
    batchRecords: integer({
      default: 1_000_000,
      min: 1,
      max: 1_000_000,
      description:
        "Maximum number of records in a Kafka client's batch. It replaces limits.batchRecords, because these clients limit only the bytes of a batch.",
    }),
    compressFetches: flag({
      default: false,
      description:
        'Compress fetched records with zstd, which saves network and costs CPU. Clients that are too old for zstd get them uncompressed. KafkaJS and kafka-python ask like newer ones, but need an extra package for it.',
    }),
  },
  postgres: {
    ...addressSettings('postgres', 'PostgreSQL clients'),
    connections: integer({
      default: 100,
      min: 1,
      max: 10_000,
      description: 'Maximum number of PostgreSQL sessions. An idle session holds no query process.',
    }),
    messageBytes: bytes({
      default: 256 * kib,
      min: kib,
      max: 4 * mib,
      description: 'Maximum size of a message from a PostgreSQL client: a query, or the values of its parameters.',
    }),
  },
  syslog: {
    ...addressSettings('syslog', 'syslog'),
    topic: text({ default: 'syslog', min: 1, description: 'Topic that syslog messages go to.' }),
    tokenFile: identitySetting('syslog'),
    tls: tlsSetting('syslog over TCP'),
    udp: flagOrAuto({
      default: 'auto',
      description: 'Also accepts syslog over UDP, on the same port. auto: only if syslog over TCP does not use TLS.',
    }),
    timeZone: text({
      default: 'local',
      min: 1,
      description:
        'Time zone for syslog timestamps that have none (RFC 3164): local, an offset such as +05:30, or a name such as Europe/Berlin.',
    }),
    messageBytes: bytes({
      default: 128 * kib,
      min: 480,
      max: 16 * mib,
      description: 'Maximum size of a syslog message. A longer message is truncated and marked with truncated_bytes.',
    }),
    queueBytes: bytes({
      default: 32 * mib,
      min: kib,
      max: 16 * gib,
      description:
        'Maximum bytes of syslog messages that wait to be stored. At the limit, UDP messages are dropped. TCP senders are slowed down before it is reached.',
    }),
  },
  lumberjack: {
    ...addressSettings('lumberjack', 'Lumberjack (Beats)'),
    topic: text({ default: '', defaultText: 'ingest.topic', description: 'Topic that Lumberjack events go to.' }),
    tokenFile: identitySetting('Lumberjack'),
    tls: tlsSetting('Lumberjack'),
  },
  fluent: {
    ...addressSettings('fluent', 'Fluent Forward'),
    topic: text({ default: '', defaultText: 'ingest.topic', description: 'Topic that Fluent Forward events go to.' }),
    tokenFile: identitySetting('Fluent Forward'),
    tls: tlsSetting('Fluent Forward'),
    sharedKeyFile: file({
      description:
        'File with the shared key that senders of Fluent Forward must know. A change applies to new connections.',
    }),
  },
  ingest: {
    topic: text({ default: 'logs', min: 1, description: 'Default topic, for senders that do not name one.' }),
    bodyBytes: bytes({
      default: 64 * mib,
      min: kib,
      max: 512 * mib,
      description: 'Maximum size of an ingest request, both before and after decompression.',
    }),
    nesting: integer({
      default: 64,
      min: 1,
      max: 1000,
      description: 'Maximum nesting depth of objects and arrays in a record.',
    }),
    inFlightBytes: bytes({
      default: 64 * mib,
      min: kib,
      max: 16 * gib,
      description:
        'Maximum bytes of ingest requests in flight on the node. Further requests wait. A request larger than this runs alone.',
    }),
    waitMs: durationMs({
      default: 20 * secondMs,
      min: 10,
      max: 10 * minuteMs,
      description:
        'How long a request waits for ingest.inFlightBytes, or for a leader, before its sender is told to retry.',
    }),
    connections: integer({
      default: 4096,
      min: 1,
      max: 1_000_000,
      description: 'Maximum number of concurrent connections per ingest listener.',
    }),
    receiveTimeoutMs: durationMs({
      default: minuteMs,
      min: 100,
      max: 60 * minuteMs,
      description: 'Timeout for receiving the rest of a request, message or Lumberjack window once it has begun.',
    }),
  },
  workers: {
    threads: integer({
      default: 2,
      min: 1,
      max: 256,
      description:
        'Maximum number of worker threads that parse and render records. They start on demand. The default grows with the cores, up to 8.',
    }),
    heapBytes: bytes({
      default: 512 * mib,
      min: 32 * mib,
      max: 16 * gib,
      description:
        'JavaScript heap limit per worker thread. A request that needs more fails, and the thread is replaced.',
    }),
    timeoutMs: durationMs({
      default: minuteMs,
      min: 100,
      max: 60 * minuteMs,
      description: 'How long a worker thread may work on one request.',
    }),
  },
} as const;
