/** The settings of tokens, TLS and sign-in. */
import { durationMs, file, flag, labelPairs, locations, someOf, text } from './setting-kinds.js';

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
    allowInsecureListen: someOf(
      ['grpc', 'http', 'links', 'api', 'kafka', 'postgres', 'syslog', 'lumberjack', 'fluent'],
      {
        default: [],
        description:
          'Listeners that may use a non-loopback address without being secured. Anyone who reaches grpc, api, kafka or links can then read, write, delete or replace all data. Anyone who reaches postgres can read all records. Anyone who reaches syslog, lumberjack or fluent can write records, and http exposes metrics.',
      },
    ),
  },
  tls: {
    certificateFile: file({
      description:
        'PEM certificate chain (leaf first, then intermediates). Setting it enables TLS for gRPC, the HTTP API and the Kafka and PostgreSQL listeners, and by default for syslog over TCP, Lumberjack and Fluent Forward. Changes take effect within a second or two.',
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
  oidc: {
    issuer: text({
      default: '',
      defaultText: 'none',
      description:
        'Issuer URL of an OpenID Connect provider. Setting it lets people sign in (docs/operate/sign-in.md).',
    }),
    clientId: text({ default: '', defaultText: 'none', description: "Logboom's client id at the provider." }),
    clientSecretFile: file({ description: 'File with the client secret. Changes take effect at once.' }),
    caFile: file({
      defaultText: 'the CAs that Node.js trusts',
      description: 'PEM CA certificates for verifying the provider, besides the CAs that Node.js trusts.',
    }),
    consoleUrls: locations({
      default: [],
      description: 'URLs at which people open the console. Each, followed by /v1/sign-in/callback, is a redirect URI.',
    }),
    scopes: text({
      default: 'openid email profile',
      lengthMax: 1024,
      description: 'Scopes to request. Some providers need groups, or offline_access for a refresh token.',
    }),
    parameters: labelPairs({
      default: {},
      description:
        'Further parameters of the authorization request. Some providers need prompt=consent for a refresh token.',
    }),
    groupsClaim: text({
      default: 'groups',
      min: 1,
      description: 'Claim with the groups, in the ID token or userinfo. Dots lead into objects.',
    }),
    nameClaim: text({ default: 'email', min: 1, description: 'Claim that names a person.' }),
    tokenLifetimeMs: durationMs({
      default: 15 * 60_000,
      min: 2000,
      max: 24 * 3_600_000,
      description: "How long a sign-in's token is valid. It is renewed with the provider after half of that.",
    }),
    maxAgeMs: durationMs({
      default: 12 * 3_600_000,
      min: 60_000,
      max: 30 * 24 * 3_600_000,
      description: 'Time after which a person must sign in again.',
    }),
  },
} as const;
