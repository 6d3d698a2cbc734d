/**
 * Keeps out the web pages that a user of the node has open. A page may post to any address, with whatever password or
 * certificate the browser remembers for it. It may also point its own name at the node's address, and then read
 * responses (DNS rebinding).
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { LogboomError } from '../../../../lib/base/errors.js';

export interface BrowserPolicy {
  /** The node has neither tokens nor TLS, each of which stops a page that has rebound its name. */
  readonly isOpen: boolean;
  readonly isLoopback: boolean;
  /** Names of the node beside `localhost` and addresses, in lower case. */
  readonly allowedHosts: readonly string[];
}

/** Most requests to an open node have such a `Host`, and need no further check. */
const loopbackHost = /^(?:127\.0\.0\.1|localhost):\d+$/;

/** @throws LogboomError PERMISSION_DENIED */
export function refuseForeignPages(headers: IncomingHttpHeaders, policy: BrowserPolicy): void {
  const { origin, host } = headers;
  // Behind a proxy `Host` may not be what the browser asked for, but a page cannot forge `Sec-Fetch-Site`.
  if (origin !== undefined && headers['sec-fetch-site'] !== 'same-origin' && !isSameOrigin(origin, host)) {
    // A Host without its port cannot be accepted: a page on any other port of that name would send the same.
    const advice = `if the page is this node's own, a proxy must pass on the header Host with its port (nginx: $http_host)`;
    throw new LogboomError('PERMISSION_DENIED', `web pages of other origins may not call this node; ${advice}`, {
      facts: { origin: origin.slice(0, 300) },
    });
  }
  if (!policy.isOpen || host === undefined) return;
  // Beyond loopback, senders know the node by names of which it has never heard, such as those of containers.
  const isBrowser = origin !== undefined || (headers['user-agent']?.startsWith('Mozilla/') ?? false);
  if (!policy.isLoopback && !isBrowser) return;
  if (loopbackHost.test(host)) return;
  const name = host.toLowerCase().replace(/\.?(:\d*)?$/, '');
  if (isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0 || /(^|\.)localhost$/.test(name)) return;
  if (policy.allowedHosts.includes(name)) return;
  const shown = name.slice(0, 300);
  throw new LogboomError(
    'PERMISSION_DENIED',
    `a node without tokens does not answer to the name ${shown}: use its address, or add the name to api.allowedHosts`,
    { facts: { host: shown, setting: 'api.allowedHosts' } },
  );
}

/**
 * An image, a frame or a form with GET has no `Origin`. Its page cannot read the response, but the time that a query
 * takes would tell it whether a text is in the logs. Public routes skip this check, so that any page may link to the
 * console.
 *
 * @throws LogboomError PERMISSION_DENIED
 */
export function refuseForeignLinks(headers: IncomingHttpHeaders): void {
  const site = headers['sec-fetch-site'];
  if (site === 'cross-site' || site === 'same-site')
    throw new LogboomError(
      'PERMISSION_DENIED',
      'web pages of other origins may not call this node, or link to its API',
    );
}

function isSameOrigin(origin: string, host: string | undefined): boolean {
  return /^https?:\/\/(.+)$/.exec(origin.toLowerCase())?.[1] === (host?.toLowerCase() ?? '');
}
