/** The settings of the listeners for senders, and of what they share. Part of the table in settings.ts. */
import { topicShardsMax } from '../base/shards.js';
import { bytes, durationMs, file, flag, flagOrAuto, integer, optionalInteger, text } from './setting-kinds.js';
import type { Setting } from './setting-kinds.js';

const kib = 2 ** 10;
const mib = 2 ** 20;
const gib = 2 ** 30;
const secondMs = 1000;
const minuteMs = 60 * secondMs;
const dayMs = 24 * 60 * minuteMs;

/** Where each listens unless told otherwise: so far above the port of gRPC. */
export const listenerPortOffsets = { api: 3, syslog: 6, lumberjack: 7 } as const;
export type ListenerName = keyof typeof listenerPortOffsets;

type AddressSettings = Readonly<{
  enabled: Setting<boolean | 'auto'>;
  host: Setting<string>;
  port: Setting<number | undefined>;
}>;

function addressSettings(name: ListenerName, what: string): AddressSettings {
  return {
    enabled: flagOrAuto({
      default: false,
      description: `Listens for ${what}. With auto, as in "logboom dev", the node does without it where its port is taken or it would not be secured.`,
    }),
    host: text({ default: '', defaultText: 'host', description: `Address to listen on for ${what}.` }),
    port: optionalInteger({
      default: undefined,
      min: 0,
      max: 65_535,
      defaultText: `port + ${listenerPortOffsets[name]}`,
      description: `Port for ${what}; 0 takes any free one.`,
    }),
  };
}

function identitySetting(what: string): Setting<string> {
  return file({
    description: `File with the token that ${what} appends with, as its senders show none. Needed with security.tokensFile.`,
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
        'Host names, with commas between, that the HTTP API answers to beside localhost and addresses while it has neither tokens nor TLS.',
    }),
  },
  otlp: {
    grpc: flag({ default: false, description: 'Takes OTLP logs on the port of gRPC. "logboom dev" switches it on.' }),
  },
  syslog: {
    ...addressSettings('syslog', 'syslog'),
    topic: text({ default: 'syslog', min: 1, description: 'Topic that syslog messages go to.' }),
    tokenFile: identitySetting('syslog'),
    tls: tlsSetting('syslog over TCP'),
    udp: flagOrAuto({
      default: 'auto',
      description: 'Whether syslog is also taken over UDP, on the same port. With auto it is, unless TCP uses TLS.',
    }),
    timeZone: text({
      default: 'local',
      min: 1,
      description:
        'Zone of syslog times that name none (RFC 3164): local, an offset such as +05:30, or a name such as Europe/Berlin.',
    }),
    messageBytes: bytes({
      default: 128 * kib,
      min: 480,
      max: 16 * mib,
      description: 'Bytes of one syslog message. A longer one is cut, and marked with truncated_bytes.',
    }),
    queueBytes: bytes({
      default: 32 * mib,
      min: kib,
      max: 16 * gib,
      description:
        'Bytes of syslog messages that wait to be stored. Beyond it UDP messages are dropped; TCP senders wait earlier.',
    }),
  },
  lumberjack: {
    ...addressSettings('lumberjack', 'Lumberjack (Beats)'),
    topic: text({ default: '', defaultText: 'ingest.topic', description: 'Topic that Lumberjack events go to.' }),
    tokenFile: identitySetting('Lumberjack'),
    tls: tlsSetting('Lumberjack'),
  },
  ingest: {
    topic: text({ default: 'logs', min: 1, description: 'Topic of senders that name none.' }),
    bodyBytes: bytes({
      default: 64 * mib,
      min: kib,
      max: 512 * mib,
      description: 'Bytes of one request of a sender, before and after decompression.',
    }),
    nesting: integer({ default: 64, min: 1, max: 1000, description: 'Levels of objects and arrays in one record.' }),
    inFlightBytes: bytes({
      default: 64 * mib,
      min: kib,
      max: 16 * gib,
      description:
        'Bytes of requests of senders that the node holds at a time. Further ones wait; a larger one passes alone.',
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
      description: 'Connections at the same time, on each listener for senders.',
    }),
    receiveTimeoutMs: durationMs({
      default: minuteMs,
      min: 100,
      max: 60 * minuteMs,
      description: 'How long a sender may take over a request, message or window that it has begun.',
    }),
  },
  newTopics: {
    shards: integer({
      default: 1,
      min: 1,
      max: topicShardsMax,
      description: 'Shards of a topic that a sender creates by writing to it.',
    }),
    retentionAgeMs: durationMs({
      default: 0,
      min: 0,
      max: 36_500 * dayMs,
      description: 'Retention by age of a topic that a sender creates; 0 keeps its records.',
    }),
    retentionBytes: bytes({
      default: 0,
      min: 0,
      max: 2 ** 50,
      description: 'Retention by size of a topic that a sender creates; 0 keeps its records.',
    }),
  },
  workers: {
    threads: integer({
      default: 2,
      min: 1,
      max: 256,
      description: 'Threads that parse and render records, at most. They start when there is work.',
    }),
    heapBytes: bytes({
      default: 512 * mib,
      min: 32 * mib,
      max: 16 * gib,
      description: 'JavaScript heap of one worker thread. A request that needs more fails, and the thread is replaced.',
    }),
    timeoutMs: durationMs({
      default: minuteMs,
      min: 100,
      max: 60 * minuteMs,
      description: 'How long a worker thread may work on one request.',
    }),
  },
} as const;
