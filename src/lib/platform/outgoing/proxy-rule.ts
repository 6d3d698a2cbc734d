/** Decides from the environment whether a request goes through a proxy (docs/operate/proxy.md). */
import { BlockList, isIP } from 'node:net';
import { unescape } from 'node:querystring';
import { isLoopback, withoutBrackets } from '../../base/address.js';
import { isLogboomError, LogboomError } from '../../base/errors.js';
import { parseBoolean } from '../../base/units.js';

type Variables = Readonly<Record<string, string | undefined>>;

export interface HttpProxy {
  /** The origin has no user and no password, so it may be shown. */
  readonly origin: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** The proxy, not the target, has failed. The message names the proxy. */
export class ProxyError extends Error {}

/** Many machines set HTTPS_PROXY for other programs, and have buckets and receivers that the proxy cannot reach. */
const switchVariable = 'LOGBOOM_USE_PROXY';

/** A proxy would ask its own machine's metadata server, and get that machine's credentials. */
const metadataServers = 'metadata.google.internal,169.254.0.0/16,fd00:ec2::/32,fd20:ce::254';

const invalid = (message: string): LogboomError => new LogboomError('CONFIGURATION_INVALID', message);

/** @throws LogboomError CONFIGURATION_INVALID */
export function usesProxy(variables: Variables = process.env): boolean {
  const isOn = parseBoolean(variables[switchVariable] || false);
  if (isOn === undefined) throw invalid(`${switchVariable} must be true or false`);
  return isOn;
}

/** @throws LogboomError CONFIGURATION_INVALID for variables that would fail a request later */
export function checkProxyVariables(variables: Variables): void {
  if (!usesProxy(variables)) return;
  const names = ['https:', 'http:'].flatMap((protocol) => proxyVariable(protocol, variables) ?? []);
  if (names.length === 0) throw invalid(`${switchVariable} is set, but neither HTTPS_PROXY nor HTTP_PROXY is`);
  for (const name of names) parseProxy(name, variables);
}

/** Returns undefined for a direct request. @throws LogboomError CONFIGURATION_INVALID */
export function proxyFor(url: URL, variables: Variables = process.env): HttpProxy | undefined {
  const name = usesProxy(variables) ? variableFor(url, variables) : undefined;
  return name === undefined ? undefined : parseProxy(name, variables);
}

/** Returns the ending for a message about a wrong answer, which may be the proxy's. */
export function throughProxy(url: URL): string {
  const proxy = proxyFor(url);
  return proxy === undefined ? '' : ` (through the proxy ${proxy.origin})`;
}

/** Returns the ending for a message about a missing answer: the proxy that the request took, or the one that it did not. */
export function proxyNote(url: URL, error?: unknown): string {
  const name = variableFor(url, process.env);
  if (name === undefined || error instanceof ProxyError || isLogboomError(error, 'CONFIGURATION_INVALID')) return '';
  return throughProxy(url) || ` (${name} is used only with ${switchVariable}=true)`;
}

function variableFor(url: URL, variables: Variables): string | undefined {
  const exempt = `${metadataServers},${variables['no_proxy'] || variables['NO_PROXY'] || ''}`.toLowerCase();
  const name = proxyVariable(url.protocol, variables);
  if (name === undefined || isLoopback(url.hostname)) return undefined;
  return exempt.split(/[\s,]+/).some((entry) => covers(entry, url)) ? undefined : name;
}

/** The name in lower case wins, as in curl. */
function proxyVariable(protocol: string, variables: Variables): string | undefined {
  const name = protocol.replace(':', '_proxy');
  return [name, name.toUpperCase()].find((each) => variables[each]?.trim());
}

function parseProxy(name: string, variables: Variables): HttpProxy {
  const given = variables[name]?.trim() ?? '';
  const text = given.includes('://') ? given : `http://${given}`;
  // A password with a bare / or # would be taken for the host, and be shown. For the same reason the value is not quoted.
  if (!/^https?:\/\/[^/?#\\]+\/?$/i.test(text) || !URL.canParse(text))
    throw invalid(`${name} must be http://[USER:PASSWORD@]HOST:PORT or https://..., with a percent-encoded password`);
  const { origin, username, password } = new URL(text);
  const credentials = Buffer.from(`${unescape(username)}:${unescape(password)}`).toString('base64');
  return { origin, headers: username || password ? { 'Proxy-Authorization': `Basic ${credentials}` } : {} };
}

/** An entry of NO_PROXY is `*`, a domain, an address or a network. Names are not resolved. */
function covers(entry: string, url: URL): boolean {
  if (entry === '*') return true;
  const [, place = entry, port] = /^([^:]+|\[.+\]):(\d+)$/.exec(entry) ?? [];
  if (port !== undefined && port !== (url.port || (url.protocol === 'https:' ? '443' : '80'))) return false;
  const host = withoutBrackets(url.hostname).replace(/\.$/, '');
  if (isIP(host) === 0) {
    const domain = place.replace(/^\*?\.|\.$/g, '');
    return host === domain || host.endsWith(`.${domain}`);
  }
  const [family, bitsMax] = isIP(host) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const [, address = '', bits = bitsMax] = /^([^/]+)(?:\/(\d+))?$/.exec(withoutBrackets(place)) ?? [];
  if (isIP(address) !== isIP(host) || Number(bits) > bitsMax) return false;
  const network = new BlockList();
  network.addSubnet(address, Number(bits), family);
  return network.check(host, family);
}
