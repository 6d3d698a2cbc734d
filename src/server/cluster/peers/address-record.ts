/**
 * `addresses.json` has the peer addresses among which a data directory last ran. A start compares them with the
 * configuration, which tells a node that has moved within its installation from a copy in another one.
 */
import * as z from 'zod';
import { damaged, readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import type { Environment } from '../../../lib/base/ports/environment.js';

export interface AddressRecord {
  /** This node's address in the metadata. */
  readonly own: string;
  /** The addresses of all nodes in the metadata. */
  readonly registered: readonly string[];
  /** The addresses in the configuration, with the node's own. */
  readonly configured: readonly string[];
  /** The addresses of the installation that the directory was taken from. The node never connects to them. */
  readonly leftBehind: readonly string[];
}

export interface ConfiguredAddresses {
  readonly own: string;
  /** The other nodes in `cluster.nodes` and `cluster.join`. */
  readonly others: readonly string[];
  /** Those of `cluster.join` that are no member's own. The name of a service may lead elsewhere from a new place. */
  readonly aliases: readonly string[];
}

export const knownAddresses = ({ registered, configured }: AddressRecord): string[] => [...registered, ...configured];

/**
 * A node that has moved alone still names a peer that it knows, however outdated its list is. A cluster that moves as
 * a whole counts as another installation, which does no harm, because nobody is left at its old addresses.
 */
export function isAnotherInstallation(before: AddressRecord, { own, others, aliases }: ConfiguredAddresses): boolean {
  if (own === before.own) return false;
  // A node that began alone, and takes any free port, has no address to compare.
  if (own === '' && others.length === 0) return before.configured.length > 1;
  const known = knownAddresses(before);
  return !others.some((address) => known.includes(address) && !aliases.includes(address));
}

export function recordAtStart(before: AddressRecord, now: ConfiguredAddresses): AddressRecord {
  const configured = [now.own, ...now.others];
  // An operator who configures an old address again has taken the move back.
  const isBack = configured.some(
    (address) => before.leftBehind.includes(address) && !before.configured.includes(address),
  );
  const left = isAnotherInstallation(before, now) ? knownAddresses(before) : [];
  const leftBehind = new Set([
    ...(isBack ? [] : before.leftBehind),
    ...left.filter((address) => !configured.includes(address)),
  ]);
  return { ...before, configured, leftBehind: [...leftBehind] };
}

type Parts = Pick<Environment, 'disk' | 'crc32'>;

const formatVersion = 1;
const advice = 'The node writes it again';
const addresses = z.array(z.string());
const schema = z.object({ own: z.string(), registered: addresses, configured: addresses, leftBehind: addresses });

const fileOf = (directory: string): string => `${directory}/addresses.json`;

/** @throws LogboomError DATA_CORRUPT, DATA_DIRECTORY_MISMATCH (a newer format) */
export async function readAddressRecord(parts: Parts, directory: string): Promise<AddressRecord | undefined> {
  const fields = await readChecksummedJson(parts, fileOf(directory), { versionMax: formatVersion, advice });
  const parsed = schema.optional().safeParse(fields);
  if (!parsed.success) throw damaged(fileOf(directory), 'it lacks a list of addresses', advice);
  return parsed.data;
}

export function writeAddressRecord(parts: Parts, directory: string, record: AddressRecord): Promise<void> {
  return writeChecksummedJson(parts, fileOf(directory), { formatVersion, ...record });
}
