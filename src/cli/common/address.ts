import { isIPv6 } from 'node:net';

const defaultHost = '127.0.0.1';
const defaultPort = 7400;
export const defaultAddress = `${defaultHost}:${defaultPort}`;

/**
 * Fills in the port or the host where an address of the list lacks one. An invalid address is left for the client to
 * refuse.
 */
export function completeAddresses(list: string): string {
  return list
    .split(',')
    .map((address) => complete(address.trim()))
    .join(',');
}

function complete(address: string): string {
  if (/^:?\d+$/.test(address)) return `${defaultHost}:${address.replace(':', '')}`;
  if (isIPv6(address)) return `[${address}]:${defaultPort}`;
  return /^([\w.-]+|\[.+\])$/.test(address) ? `${address}:${defaultPort}` : address;
}
