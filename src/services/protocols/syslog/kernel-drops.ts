/** Counts the datagrams that Linux has dropped because a socket's buffer was full. Other systems do not tell. */
import { readFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';

/**
 * Runs `bind`, and returns a function that gives the number of drops since its last call. Node.js hides the socket's
 * inode, so the socket is the one that has appeared on the port meanwhile.
 */
export async function countingDrops(address: AddressInfo, bind: () => Promise<void>): Promise<() => Promise<number>> {
  const before = await dropsByInode(address);
  await bind();
  const inode = [...(await dropsByInode(address)).keys()].find((each) => !before.has(each));
  let counted = 0;
  return async () => {
    if (inode === undefined) return 0;
    const total = (await dropsByInode(address)).get(inode) ?? 0;
    const added = Math.max(0, total - counted);
    counted += added;
    return added;
  };
}

async function dropsByInode({ family, port }: AddressInfo): Promise<Map<string, number>> {
  const table = await readFile(family === 'IPv6' ? '/proc/net/udp6' : '/proc/net/udp', 'latin1').catch(() => '');
  const drops = new Map<string, number>();
  for (const line of table.split('\n')) {
    const { 1: local = '', 9: inode = '', 12: count } = line.trim().split(/\s+/);
    if (Number.parseInt(local.slice(-4), 16) === port) drops.set(inode, Number(count));
  }
  return drops;
}
