/** Makes this node a cluster member, by forming or joining a cluster, and keeps the record in its data directory. */
import { replicationFactorOf, type Configuration } from '../../config/index.js';
import { reachableAddress } from '../../../lib/platform/listen.js';
import {
  hasFormationRecord,
  memberOf,
  readFormationRecord,
  writeFormationRecord,
  type FormationRecord,
  type MetadataSeat,
} from '../common/formation-record.js';
import { FormationHost } from '../formation/formation.js';
import { decodeJoinResponse, encodeJoinRequest, joinMethod } from './join-call.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import type { NodeAddress } from '../../../core/transport/index.js';
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { writeIdentity, type DataDirectory } from '../common/data-directory.js';
import type { FormationState } from '../formation/formation-verdict.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { Installation } from '../peers/installation.js';

export interface EnrollmentParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly directory: DataDirectory;
  /** This node's description, as far as it is known before the listeners start. */
  readonly self: NodeDescription;
  readonly links: ClusterLinks;
  readonly installation: Installation;
  readonly onJoined: (record: FormationRecord) => void;
  readonly signal: AbortSignal;
}

export class Enrollment {
  readonly #parts: EnrollmentParts;
  readonly #formation: FormationHost;
  #self: NodeDescription;
  #record: FormationRecord | undefined;

  constructor(parts: EnrollmentParts) {
    this.#parts = parts;
    this.#self = parts.self;
    const { environment, directory, links } = parts;
    const own = (): FormationState => this.formationState;
    this.#formation = new FormationHost({ environment, directory: directory.path, own, links });
  }

  /** This node's current description. */
  get self(): NodeDescription {
    return this.#self;
  }

  /** Returns undefined until the node belongs to a cluster. */
  get record(): FormationRecord | undefined {
    return this.#record;
  }

  /** The state that this node reports while it belongs to no cluster. */
  get formationState(): FormationState {
    const { configuration } = this.#parts;
    const { nodes } = configuration.cluster;
    const { id, linkAddress } = this.#self;
    return {
      self: this.#self,
      // A node without a list is a cluster of its own.
      listed: nodes.length > 0 ? nodes : [{ id, linkAddress }],
      partitionCount: configuration.partitions,
      replicationFactor: replicationFactorOf(configuration),
      record: undefined,
      promisedTo: this.#formation.promisedTo,
    };
  }

  /**
   * Listens for other nodes, and resolves when this node is a cluster member: at once if it already was one, otherwise
   * when it has formed or joined a cluster.
   *
   * @throws LogboomError ADDRESS_IN_USE, CLUSTER_MISMATCH, CONFIGURATION_INVALID, DATA_CORRUPT
   */
  async join(): Promise<FormationRecord> {
    const { environment, directory, configuration, links } = this.#parts;
    await adoptSingleNode(environment, directory, this.#self, replicationFactorOf(configuration));
    const stored = await readFormationRecord(environment, directory.path);
    if (stored) await this.#parts.installation.open(stored);
    // Load the record before listening. Otherwise the node could report that it is empty, and a second cluster could be
    // formed with it.
    if (stored) this.#joined(stored);
    else await this.#formation.open();
    this.#linksListen(await links.run());
    if (stored) return stored;
    const record = await this.#findCluster();
    this.#joined(record);
    return record;
  }

  /** The API listens at these addresses, as `host:port`. */
  advertise(advertisedAddresses: readonly string[]): void {
    this.#self = { ...this.#self, advertisedAddresses };
  }

  /** Stores the metadata replica with which the node starts from now on. Resolves when that is durable. */
  async changeSeat(seat: MetadataSeat): Promise<void> {
    const { environment, directory } = this.#parts;
    if (this.#record === undefined) return;
    const record = { ...this.#record, seat };
    await writeFormationRecord(environment, directory.path, record);
    this.#joined(record);
  }

  async #findCluster(): Promise<FormationRecord> {
    const { environment, directory, configuration, links, signal } = this.#parts;
    const { nodes, join, autoJoin } = configuration.cluster;
    if (join.length === 0) {
      const retentionForAll = configuration.newTopics.retentionForAll === 'auto';
      const formed = await this.#formation.form(signal, { autoJoin, retentionForAll });
      if (formed !== 'join') return formed;
    }
    const listed = nodes.filter(({ id }) => id !== this.#self.id).map(({ linkAddress }) => linkAddress);
    return joinCluster({
      environment,
      directory: directory.path,
      signal,
      self: this.#self,
      addresses: [...join, ...listed],
      ask: (address, request) => links.callAt(address, joinMethod, request),
    });
  }

  #linksListen(address: NodeAddress | undefined): void {
    if (address === undefined || this.#self.linkAddress !== '') return;
    this.#self = { ...this.#self, linkAddress: reachableAddress(address.host, address.port) };
  }

  #joined(record: FormationRecord): void {
    this.#record = record;
    this.#parts.onJoined(record);
    this.#parts.links.joined(record);
    this.#formation.joined(record);
  }
}

/**
 * Upgrades a pre-cluster data directory (layout 1 of node.json) to that of a single-node cluster.
 *
 * Keeps the cluster id and the replicas. cluster.json is written before node.json is rewritten, so after a crash in
 * between, the next start finds both and continues. Builds without clustering reject the directory only after the
 * rewrite.
 */
async function adoptSingleNode(
  environment: Pick<Environment, 'disk' | 'random' | 'clock' | 'crc32'>,
  { path, identity }: Pick<DataDirectory, 'path' | 'identity'>,
  self: NodeDescription,
  replicationFactor: number,
): Promise<void> {
  const { clusterId, partitionCount, createdUnixMs } = identity;
  if (clusterId === undefined) return;
  if (!(await hasFormationRecord(environment, path))) {
    await writeFormationRecord(environment, path, {
      clusterId,
      formedUnixMs: createdUnixMs,
      partitionCount,
      replicationFactor,
      members: [self],
    });
  }
  await writeIdentity(environment, path, identity);
}

const askAgainMs = 1000;
const waitingLogMs = 5000;
/** Until the cluster notices that a node is gone, its replacement looks like a duplicate. Retry for this long. */
const secondNodeMs = 15_000;

/** Rejections that a retry cannot change. */
const finalReasons: readonly Reason[] = [
  'CLUSTER_MISMATCH',
  'FEATURE_LEVEL_UNSUPPORTED',
  'INVALID_ARGUMENT',
  'NODE_CERTIFICATE_MISMATCH',
  'NODE_LIMIT_REACHED',
  'NODE_REMOVED',
];

interface JoinClientParts {
  readonly environment: Pick<Environment, 'clock' | 'disk' | 'crc32' | 'logger'>;
  /** The absolute path of the data directory, which this node has locked and which has its node.json. */
  readonly directory: string;
  readonly self: NodeDescription;
  /** The peer addresses of any members, as `HOST:PORT`. */
  readonly addresses: readonly string[];
  readonly ask: (address: string, request: Uint8Array) => Promise<Uint8Array>;
  readonly signal: AbortSignal;
}

/**
 * A node with an empty data directory asks members to admit it, until it is admitted or permanently rejected.
 *
 * Resolves with the record once it is durable here.
 *
 * @throws LogboomError the reason why the cluster rejects the node; SHUTTING_DOWN
 */
async function joinCluster(parts: JoinClientParts): Promise<FormationRecord> {
  const { environment, directory, self, signal } = parts;
  const { clock, logger } = environment;
  const startedMs = clock.monotonicMs();
  let loggedMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const outcome = await askAny(parts, clock.monotonicMs() - startedMs);
    if (typeof outcome !== 'string') {
      await writeFormationRecord(environment, directory, outcome);
      logger.info('the node has joined the cluster', { clusterId: outcome.clusterId, nodeId: self.id });
      return outcome;
    }
    if (clock.monotonicMs() - loggedMs >= waitingLogMs) {
      loggedMs = clock.monotonicMs();
      logger.warn('the node has not joined the cluster yet', { because: outcome });
    }
    await sleep(clock, askAgainMs, signal);
  }
  throw new LogboomError('SHUTTING_DOWN', 'the node was stopped before it joined a cluster');
}

/** Returns the record, or the reason why there is none yet. */
async function askAny({ addresses, ask, self }: JoinClientParts, sinceMs: number): Promise<FormationRecord | string> {
  let because = 'there is no address of a cluster member to contact';
  for (const address of addresses) {
    try {
      const response = decodeJoinResponse(await ask(address, encodeJoinRequest(self)));
      if (response.type === 'wait') return response.because;
      if (memberOf(response.record, self.id)?.incarnation === self.incarnation) return response.record;
      because = `${address}: the cluster's member list does not include this node`;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      const isSecond = error.reason === 'NODE_INCARNATION_MISMATCH' && sinceMs > secondNodeMs;
      if (isSecond || finalReasons.includes(error.reason)) throw error;
      because = `${address}: ${error.message}`;
    }
  }
  return because;
}
