// What the fault tests cut and delay networks and fill and slow disks with. Whether the machine allows it, they find out themselves.
import { existsSync } from 'node:fs';
import path from 'node:path';
import { installPackages } from './debian-packages.mjs';

export const name = 'fault tools';
export const consequence = 'no network is cut and no disk is full or slow in the fault tests';

/** Command, and the package that has it. */
const tools = {
  ip: 'iproute2',
  tc: 'iproute2',
  iptables: 'iptables',
  mount: 'mount',
  'mkfs.ext4': 'e2fsprogs',
  vde_switch: 'vde-switch',
  wirefilter: 'vde-wirefilter',
};

const directories = (process.env.PATH ?? '').split(path.delimiter);
const placeOf = (tool) => directories.map((directory) => path.join(directory, tool)).find((file) => existsSync(file));
const missing = () => Object.keys(tools).filter((tool) => placeOf(tool) === undefined);

/** The commands; undefined when one is missing. */
export const where = () => (missing().length === 0 ? Object.keys(tools).map(placeOf).join(' ') : undefined);

/** Answers why not, or undefined when they are there. */
export function install() {
  const lacking = missing();
  if (lacking.length > 0) {
    const problem = installPackages([...new Set(lacking.map((tool) => tools[tool]))]);
    if (problem !== undefined) return `there is no ${lacking.join(', ')}, and ${problem}`;
    if (missing().length > 0) return `there is no ${missing().join(', ')} even after apt-get install`;
  }
  console.log(`fault tools: ${lacking.length === 0 ? 'they are there' : `installed ${lacking.join(', ')}`}`);
  return undefined;
}
