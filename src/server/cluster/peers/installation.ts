/**
 * Keeps a clone away from its original. A clone has the original's ids, and its metadata has the original's addresses,
 * so the original cannot always refuse it. See safety rule "Calls name their receiver".
 */
import * as z from 'zod';
import { isLogboomError } from '../../../lib/base/errors.js';
import { recordedNodes, type FormationRecord } from '../common/formation-record.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import { damaged, readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import type { Configuration } from '../../config/index.js';

/**
 * `addresses.json` has the peer addresses among which a data directory last ran. A start compares them with the
 * configuration, which tells a node that has moved within its installation from a copy in another one.
 */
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

const knownAddresses = ({ registered, configured }: AddressRecord): string[] => [...registered, ...configured];

/**
 * A node that has moved alone still names a peer that it knows, however outdated its list is. A cluster that moves as
 * a whole counts as another installation, which does no harm, because nobody is left at its old addresses.
 */
function isAnotherInstallation(before: AddressRecord, { own, others, aliases }: ConfiguredAddresses): boolean {
  if (own === before.own) return false;
  // A node that began alone, and takes any free port, has no address to compare.
  if (own === '' && others.length === 0) return before.configured.length > 1;
  const known = knownAddresses(before);
  return !others.some((address) => known.includes(address) && !aliases.includes(address));
}

function recordAtStart(before: AddressRecord, now: ConfiguredAddresses): AddressRecord {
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
async function readAddressRecord(parts: Parts, directory: string): Promise<AddressRecord | undefined> {
  const fields = await readChecksummedJson(parts, fileOf(directory), { versionMax: formatVersion, advice });
  const parsed = schema.optional().safeParse(fields);
  if (!parsed.success) throw damaged(fileOf(directory), 'it lacks a list of addresses', advice);
  return parsed.data;
}

function writeAddressRecord(parts: Parts, directory: string, record: AddressRecord): Promise<void> {
  return writeChecksummedJson(parts, fileOf(directory), { formatVersion, ...record });
}

type NodeAt = Pick<NodeDescription, 'id' | 'linkAddress'>;

export interface InstallationParts {
  readonly environment: Pick<Environment, 'disk' | 'crc32' | 'logger'>;
  readonly directory: string;
  readonly self: NodeAt;
  readonly cluster: Pick<Configuration['cluster'], 'nodes' | 'join'>;
}

export class Installation {
  /** The addresses of other nodes in the configuration. */
  readonly configuredPeers: readonly string[];
  readonly #parts: InstallationParts;
  #record: AddressRecord;
  /** A node at a new address keeps the addresses that it knew before, until a node at one of them has accepted it. */
  #beforeMove: readonly string[] = [];
  /** A clone of a directory without an address record takes each node's first address in its metadata for the original's. */
  #inheritedNodes: Set<NodeId> | undefined;
  #hasWarned = false;
  #storedJson = '';
  #writing = Promise.resolve();

  constructor(parts: InstallationParts) {
    this.#parts = parts;
    const own = parts.self.linkAddress;
    const listed = parts.cluster.nodes.map(({ linkAddress }) => linkAddress);
    this.configuredPeers = [...listed, ...parts.cluster.join].filter((address) => address !== own);
    this.#record = { own, registered: [], configured: [own, ...this.configuredPeers], leftBehind: [] };
  }

  /** A node that is already a member calls this before it connects to any other. */
  async open(formation: FormationRecord): Promise<void> {
    const { self, cluster } = this.#parts;
    const stored = await this.#read();
    const nodes = recordedNodes(formation);
    const founders = formation.members.map(({ linkAddress }) => linkAddress);
    const before = stored ?? { ...this.#addressesOf(nodes), configured: founders, leftBehind: [] };
    const ofMembers = [...founders, ...nodes.map(({ linkAddress }) => linkAddress), ...before.registered];
    const aliases = cluster.join.filter((address) => !ofMembers.includes(address));
    const now = { own: self.linkAddress, others: this.configuredPeers, aliases };
    if (now.own !== before.own) this.#beforeMove = knownAddresses(before);
    this.#update(recordAtStart(before, now));
    if (stored === undefined && isAnotherInstallation(before, now)) this.#inheritedNodes = new Set();
    await this.#writing;
  }

  /** Resolves when no write is in progress. */
  get settled(): Promise<void> {
    return this.#writing;
  }

  isLeftBehind(address: string): boolean {
    return address !== '' && this.#record.leftBehind.includes(address);
  }

  /** Takes the nodes of each new table. */
  follow(nodes: readonly NodeAt[]): void {
    const addresses = this.#addressesOf(nodes);
    if (addresses.own === this.#parts.self.linkAddress) this.#inheritedNodes = undefined;
    const leftBehind = [...this.#record.leftBehind];
    for (const { id, linkAddress } of nodes) {
      if (this.#inheritedNodes === undefined || this.#inheritedNodes.has(id)) continue;
      this.#inheritedNodes.add(id);
      if (!this.#record.configured.includes(linkAddress)) leftBehind.push(linkAddress);
    }
    this.#update({ ...addresses, configured: this.#record.configured, leftBehind });
    this.#warnOnce(nodes.filter(({ id, linkAddress }) => id !== this.#parts.self.id && this.isLeftBehind(linkAddress)));
  }

  #warnOnce(avoided: readonly NodeAt[]): void {
    if (this.#hasWarned || avoided.length === 0) return;
    this.#hasWarned = true;
    this.#parts.environment.logger.warn('this node takes itself for a clone, and stays away from its former peers', {
      addresses: avoided.map(({ linkAddress }) => linkAddress).join(','),
      advice: 'If it has only moved, name its new address in cluster.nodes or cluster.join of one of them',
    });
  }

  /**
   * Takes the address of a member that is in touch with this node, or with one that its configuration names. An
   * original does not know its clone's addresses, so a member at an old address proves that there is one installation.
   *
   * @returns whether the old addresses have become usable again
   */
  met(address: string): boolean {
    if (this.#beforeMove.includes(address)) this.#beforeMove = [];
    if (!this.isLeftBehind(address)) return false;
    this.#parts.environment.logger.info('a member is still at its old address, so old addresses are used again', {
      address,
    });
    this.#inheritedNodes = undefined;
    this.#update({ ...this.#record, leftBehind: [] });
    return true;
  }

  /**
   * A peer has said that another process runs as this node. If this one has just arrived at a new address, it is the
   * copy, and must not take the original's place when that restarts.
   *
   * @returns whether addresses were left behind
   */
  foundTwin(): boolean {
    const { self, environment } = this.#parts;
    const left = this.#beforeMove.filter((address) => address !== self.linkAddress && !this.isLeftBehind(address));
    if (left.length === 0) return false;
    environment.logger.error('this node is a copy of one that still runs, so it no longer connects to that cluster');
    this.#update({ ...this.#record, leftBehind: [...this.#record.leftBehind, ...new Set(left)] });
    return true;
  }

  #addressesOf(nodes: readonly NodeAt[]): Pick<AddressRecord, 'own' | 'registered'> {
    const own = nodes.find(({ id }) => id === this.#parts.self.id)?.linkAddress ?? this.#record.own;
    return { own, registered: nodes.map(({ linkAddress }) => linkAddress) };
  }

  async #read(): Promise<AddressRecord | undefined> {
    const { environment, directory } = this.#parts;
    try {
      const stored = await readAddressRecord(environment, directory);
      if (stored !== undefined) this.#storedJson = JSON.stringify(stored);
      return stored;
    } catch (error) {
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      environment.logger.warn('the record of peer addresses is damaged', { error });
      return undefined;
    }
  }

  /** A full disk must not stop the node. After a failed write, the next start decides alike from the older record. */
  #update(record: AddressRecord): void {
    const { environment, directory } = this.#parts;
    const json = JSON.stringify(record);
    const hasPeers = record.registered.length > 1;
    this.#record = record;
    if (!hasPeers || json === this.#storedJson) return;
    this.#storedJson = json;
    this.#writing = this.#writing
      .then(() => writeAddressRecord(environment, directory, record))
      .catch((error: unknown) => {
        this.#storedJson = '';
        environment.logger.warn('the peer addresses could not be stored', { error });
      });
  }
}
