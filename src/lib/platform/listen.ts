import { hostname } from 'node:os';
import { formatAddress, isEverywhere } from '../base/address.js';
import { LogboomError, messageOf } from '../base/errors.js';

export { formatAddress };

/** Returns the address at which others reach a node that listens on `host`. */
export function reachableAddress(host: string, port: number): string {
  return formatAddress(isEverywhere(host) ? hostname() : host, port);
}

/** Returns the error of a failed bind, naming the setting that changes the address. */
export function listenError(
  error: unknown,
  address: string,
  setting: 'port' | 'httpPort' | `${string}.port`,
): LogboomError {
  const detail = messageOf(error);
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  const facts = { address, setting };
  if (code === 'EADDRINUSE' || detail.includes('EADDRINUSE')) {
    return new LogboomError(
      'ADDRESS_IN_USE',
      `${address} is in use by another process: stop it, or set ${setting} to another port`,
      {
        facts,
        cause: error,
      },
    );
  }
  return new LogboomError(
    'CONFIGURATION_INVALID',
    `cannot listen on ${address}: ${detail}; change ${setting.replace(/port$/, 'host').replace(/Port$/, 'Host')} or ${setting}`,
    {
      facts,
      cause: error,
    },
  );
}
