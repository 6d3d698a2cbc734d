/** Derives the addresses of the protocol listeners, and validates their settings against each other. */
import { isLoopback, secureBaseUrl } from '../../lib/base/address.js';
import { findTimeZone } from '../../lib/parsers/time/time-zone.js';
import { validateStreamName } from '../../core/streams/index.js';
import { listenerPortOffsets, type ListenerName, type TokenlessListener } from './listener-settings.js';
import { isAddress } from './setting-kinds.js';
import type { Configuration } from './settings.js';

export interface Violation {
  /** The keys of the settings, all of which the message names. */
  readonly keys: readonly string[];
  readonly message: string;
}

export const portMax = 65_535;

export function listenerAddress(
  configuration: Configuration,
  name: ListenerName,
): { readonly host: string; readonly port: number } {
  const { host, port } = configuration[name];
  const usualPort = configuration.port === 0 ? 0 : configuration.port + listenerPortOffsets[name];
  return { host: host === '' ? configuration.host : host, port: port ?? usualPort };
}

/** @param taken the ports of the node's other listeners, by setting */
export function* listenerViolations(
  configuration: Configuration,
  taken: ReadonlyMap<number, string>,
): Generator<Violation> {
  yield* topicViolations(configuration);
  yield* zoneViolations(configuration);
  yield* kafkaViolations(configuration);
  yield* signInViolations(configuration);
  const ports = new Map(taken);
  for (const name of Object.keys(listenerPortOffsets) as ListenerName[]) {
    if (configuration[name].enabled !== true) continue;
    const key = `${name}.port`;
    const { port } = listenerAddress(configuration, name);
    const other = port === 0 ? undefined : ports.get(port);
    if (other !== undefined) yield { keys: [other, key], message: `${other} and ${key} are both ${port}` };
    if (port > portMax)
      yield {
        keys: ['port', key],
        message: `${key} would default to ${port}, which is not a valid port: set it`,
      };
    ports.set(port, key);
    yield* exposureViolations(configuration, name);
  }
}

function* topicViolations({ ingest, syslog, lumberjack, fluent }: Configuration): Generator<Violation> {
  for (const [name, { topic }] of Object.entries({ ingest, syslog, lumberjack, fluent })) {
    try {
      if (topic !== '') validateStreamName(topic);
    } catch (error) {
      yield { keys: [`${name}.topic`], message: `${name}.topic: ${(error as Error).message}` };
    }
  }
}

function* zoneViolations({ syslog: { timeZone } }: Configuration): Generator<Violation> {
  if (timeZone === 'local' || findTimeZone(timeZone) !== undefined) return;
  const message = `syslog.timeZone: there is no zone ${timeZone}; write local, UTC, +05:30 or a name such as Europe/Berlin`;
  yield { keys: ['syslog.timeZone'], message };
}

function* kafkaViolations({ kafka: { advertisedAddress } }: Configuration): Generator<Violation> {
  if (advertisedAddress === '' || isAddress(advertisedAddress)) return;
  const message = `kafka.advertisedAddress holds ${JSON.stringify(advertisedAddress)}, which is not HOST:PORT`;
  yield { keys: ['kafka.advertisedAddress'], message };
}

const flowParameters =
  /^(client_.*|code_challenge.*|nonce|redirect_uri|request(_uri)?|response_(mode|type)|scope|state)$/;

function signInViolations({ oidc, security, api }: Configuration): Violation[] {
  if (oidc.issuer === '' && oidc.clientId === '') return [];
  const isSet = {
    'oidc.issuer': oidc.issuer !== '',
    'oidc.clientId': oidc.clientId !== '',
    'oidc.consoleUrls': oidc.consoleUrls.length > 0,
    'security.tokensFile': security.tokensFile !== '',
    'api.enabled': api.enabled !== false,
  };
  const keys = Object.entries(isSet).flatMap(([key, value]) => (value ? [] : [key]));
  if (keys.length > 0)
    return [{ keys, message: `sign-in also needs ${keys.join(' and ')}; see docs/operate/sign-in.md` }];
  const own = Object.keys(oidc.parameters).find((name) => flowParameters.test(name));
  if (own !== undefined)
    return [{ keys: ['oidc.parameters'], message: `oidc.parameters must not set ${own}, which the sign-in controls` }];
  return Object.entries({ 'oidc.issuer': [oidc.issuer], 'oidc.consoleUrls': oidc.consoleUrls })
    .filter(([, urls]) => urls.some((url) => secureBaseUrl(url) === undefined))
    .map(([key]) => ({ keys: [key], message: `${key}: write https://HOST[:PORT][/PATH]; http is only for loopback` }));
}

/** Returns the reasons why the listener would not be secured. */
export function exposureViolations(configuration: Configuration, name: ListenerName): Violation[] {
  return [
    ...certificateViolations(configuration, name),
    ...(isTokenless(name) ? tokenlessViolations(configuration, name) : []),
  ];
}

const isTokenless = (name: ListenerName): name is TokenlessListener =>
  name === 'syslog' || name === 'lumberjack' || name === 'fluent';

/** Checks a listener whose senders show no token. */
function* tokenlessViolations(configuration: Configuration, name: TokenlessListener): Generator<Violation> {
  const { security, syslog } = configuration;
  if (security.tokensFile !== '' && configuration[name].tokenFile === '') {
    yield {
      keys: ['security.tokensFile', `${name}.tokenFile`],
      message:
        `security.tokensFile is set, and senders of ${name} cannot present a token: put a token that may append to their ` +
        `topic into a file and set ${name}.tokenFile, or set ${name}.enabled to false`,
    };
  }
  const { host } = listenerAddress(configuration, name);
  const isUdp = name === 'syslog' && syslog.udp === true;
  if ((isUdp || !configuration[name].tls) && !isLoopback(host) && !security.allowInsecureListen.includes(name)) {
    const [key, value] = isUdp ? ['syslog.udp', 'true'] : [`${name}.tls`, 'false'];
    yield {
      keys: [key, 'security.allowInsecureListen'],
      message:
        `${key} is ${value}, and other machines can reach ${host}: anyone who reaches the port can write records, and nothing is ` +
        `encrypted. Leave ${key} out, or add ${name} to security.allowInsecureListen if the network is trusted`,
    };
  }
}

/**
 * A listener beyond loopback must encrypt, and authenticate its senders. Senders of syslog and Lumberjack can present
 * only a certificate, and those of Fluent Forward also a shared key.
 */
function* certificateViolations(configuration: Configuration, name: ListenerName): Generator<Violation> {
  const { security, tls } = configuration;
  const { host } = listenerAddress(configuration, name);
  if (isLoopback(host) || security.allowInsecureListen.includes(name)) return;
  const takesTokens = !isTokenless(name);
  const hasSharedKey = name === 'fluent' && configuration.fluent.sharedKeyFile !== '';
  const knowsSenders = hasSharedKey || tls.clientCaFile !== '' || (takesTokens && security.tokensFile !== '');
  const missing = [
    ...(tls.certificateFile === '' ? ['tls.certificateFile'] : []),
    ...(knowsSenders ? [] : [takesTokens ? 'security.tokensFile' : 'tls.clientCaFile']),
  ].join(' and ');
  if (missing === '') return;
  const access = name === 'postgres' ? 'read every record' : 'read, write and delete everything';
  const consequence = knowsSenders
    ? 'anyone on the network path can read the tokens and the data'
    : `anyone who reaches the port can ${takesTokens ? access : 'write records'}`;
  yield {
    keys: [`${name}.host`, 'security.allowInsecureListen'],
    message:
      `the listener ${name} would listen on ${host}, which other machines can reach, without ${missing}: ${consequence}. ` +
      `Set ${missing}, set ${name}.host to 127.0.0.1, or add ${name} to security.allowInsecureListen if the network is trusted`,
  };
}
