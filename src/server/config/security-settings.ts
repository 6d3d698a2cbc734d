/** The settings of tokens and TLS. */
import { durationMs, file, flag, someOf } from './setting-kinds.js';

export const securitySettings = {
  security: {
    tokensFile: file({
      description:
        'File that lists the tokens and their permissions (docs/operate/security.md). Setting it makes gRPC, the HTTP API and the Kafka and PostgreSQL listeners require a token. Changes take effect within a second or two.',
    }),
    cutOffMs: durationMs({
      default: 60_000,
      min: 2000,
      max: 86_400_000,
      description:
        "How long a node that is cut off from a majority still honours the cluster's tokens and sign-ins. Use the same value on all nodes.",
    }),
    auditReads: flag({
      default: false,
      description: 'Whether this node records who reads which topics, in logboom.audit.reads. Set it on every node.',
    }),
    allowInsecureListen: someOf(['grpc', 'http', 'links', 'api', 'kafka', 'postgres', 'syslog', 'lumberjack'], {
      default: [],
      description:
        'Listeners that may use a non-loopback address without being secured. Anyone who reaches grpc, api, kafka or links can then read, write, delete or replace all data. Anyone who reaches postgres can read all records. Anyone who reaches syslog or lumberjack can write records, and http exposes metrics.',
    }),
  },
  tls: {
    certificateFile: file({
      description:
        'PEM certificate chain (leaf first, then intermediates). Setting it enables TLS for gRPC, the HTTP API and the Kafka and PostgreSQL listeners, and by default for syslog over TCP and Lumberjack. Changes take effect within a second or two.',
    }),
    keyFile: file({ description: 'PEM private key for tls.certificateFile.' }),
    clientCaFile: file({
      description:
        'PEM CA certificates for verifying clients. Setting it enables mutual TLS: clients without a valid certificate are rejected.',
    }),
    nodeCaFile: file({
      defaultText: 'the CAs that Node.js trusts',
      description:
        "PEM CA certificates for verifying another node's gRPC certificate when a request is forwarded to it.",
    }),
  },
} as const;
