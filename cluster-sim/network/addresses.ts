/** The network finds a machine by an address's host alone. The port tells the checkers where the address comes from. */
const firstPort = 7400;
const portsPerInstallation = 10;
const wrongPort = firstPort + 9;

/** The first cluster is installation 0, and each clone is another. */
export const clientPortOf = (installation: number): number => firstPort + portsPerInstallation * installation;

/** Where a node listens for clients. */
export const clientAddressOf = (machine: number, installation = 0): string =>
  `node-${machine}:${clientPortOf(installation)}`;

export const linkAddressOf = (machine: number, installation: number): string =>
  `node-${machine}:${clientPortOf(installation) + 2}`;

const portOf = (address: string): number => Number(address.split(':')[1]);

export const installationAt = (address: string): number =>
  Math.floor((portOf(address) - firstPort) / portsPerInstallation);

/** Returns an address that leads to a machine, for another node to advertise. */
export const wrongAddressOf = (machine: number): string => `node-${machine}:${wrongPort}`;

export const isWrongAddress = (address: string): boolean => portOf(address) === wrongPort;

/** A node proves with this that a call is its own. A real node draws a new one at each start. */
export const proofSecretOf = (node: number): string => `secret-of-node-${node}`;
