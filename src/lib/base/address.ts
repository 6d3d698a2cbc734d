/**
 * Formats and classifies network addresses. An IPv6 address has brackets in front of a port, and a setting may give it
 * with or without them.
 */

export const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

/** Formats an address as in `127.0.0.1:7400` or `[::1]:7400`. */
export function formatAddress(host: string, port: number): string {
  const bare = withoutBrackets(host);
  return bare.includes(':') ? `[${bare}]:${port}` : `${bare}:${port}`;
}

/** Whether only this machine can connect to an address. */
export function isLoopback(host: string): boolean {
  const bare = withoutBrackets(host).toLowerCase();
  return bare === 'localhost' || bare === '::1' || /^127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/.test(bare);
}

export const isEverywhere = (host: string): boolean => ['0.0.0.0', '::'].includes(withoutBrackets(host));

/** The host for Node's `listen`. Without one, Node listens on `::`, or on `0.0.0.0` where the kernel has no IPv6. */
export const listenHost = (host: string): string | undefined =>
  withoutBrackets(host) === '::' ? undefined : withoutBrackets(host);

/**
 * Returns the URL with a final slash, or undefined unless secrets may be sent to paths below it: it must use TLS or
 * loopback, and have no user, query or fragment.
 */
export function secureBaseUrl(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, hostname, origin, pathname, href } = new URL(text);
  const isSecure = protocol === 'https:' || (protocol === 'http:' && isLoopback(hostname));
  return isSecure && href === origin + pathname ? href.replace(/\/?$/, '/') : undefined;
}
