import { isLogboomError } from '../../lib/base/errors.js';
import { ClusterMap } from './cluster-map.js';
import { isClientError } from '../common/errors.js';
import type { DescribeClusterResponse as ClusterDescription } from '../../lib/proto/generated/logboom/v1/cluster.js';
import type { Suspects } from './suspects.js';

/** Where one attempt at a request goes. */
export interface Route {
  readonly address: string;
  /** The partition of the request's stream; undefined when it has no stream, or the partition is not known. */
  readonly partition: number | undefined;
}

/**
 * Chooses the address for each attempt: the leader's if it is known and responds, otherwise that of any node, which
 * forwards the request. All requests without a known leader go to the same node, the home, until that node fails.
 *
 * An advertised address may be unreachable from here, and a failed connection attempt may use up a call's deadline. So
 * a leader's address gets requests only after it has responded once. It may also lead to another cluster, so
 * it gets none at all before it has described this one. The configured addresses say which cluster is meant.
 */
export class Routes {
  readonly #given: readonly string[];
  readonly #map = new ClusterMap();
  readonly #suspects: Suspects;
  /** The addresses that have responded, and have not failed since. */
  readonly #proven = new Set<string>();
  /** The addresses at which this cluster has responded, and no other since. */
  readonly #identified = new Set<string>();
  #home: string;
  /**
   * The last home that the round-robin chose. Hints do not change it, so that stale hints cannot keep a node from being
   * tried.
   */
  #roundRobinHome: string;

  constructor(given: readonly string[], suspects: Suspects) {
    this.#given = given;
    this.#home = this.#roundRobinHome = given[0] as string;
    this.#suspects = suspects;
  }

  /** The address of requests that no leader is known for. */
  get home(): string {
    return this.#home;
  }

  /** All known addresses. The configured ones come first, because they are known to be meant for this client. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#given, ...this.#map.addresses])];
  }

  route(stream?: string): Route {
    const partition = stream === undefined ? undefined : this.#map.partitionOf(stream);
    const leader = this.#map.leaderOf(partition);
    return { address: leader !== undefined && this.#proven.has(leader) ? leader : this.#trustedHome, partition };
  }

  /** The home, if it must describe its cluster before requests go to it. */
  get unidentifiedHome(): string | undefined {
    return this.#isTrusted(this.#home) ? undefined : this.#home;
  }

  /** Returns the cluster that must answer at an address. Any may at a configured one, because a restore changes the id. */
  clusterAt(address: string): string | undefined {
    return this.#given.includes(address) ? undefined : this.#map.clusterId;
  }

  foundStranger(address: string): void {
    this.#identified.delete(address);
  }

  #isTrusted(address: string): boolean {
    return this.#given.includes(address) || this.#identified.has(address);
  }

  get #trustedHome(): string {
    if (this.#isTrusted(this.#home)) return this.#home;
    return this.candidates().find((address) => this.#isTrusted(address)) as string;
  }

  /** Returns the leader's address if it must be probed before requests go to it. */
  unprovenLeader({ partition }: Route): string | undefined {
    const leader = this.#map.leaderOf(partition);
    const isOpen = leader !== undefined && !this.#proven.has(leader) && !this.#suspects.has(leader);
    return isOpen ? leader : undefined;
  }

  /** Returns whether the route leads to the node that is known to lead. */
  isDirect({ address, partition }: Route): boolean {
    return partition !== undefined && this.#map.leaderOf(partition) === address;
  }

  /** Whether there is nothing to choose: one address, and no other node is known. */
  get isSingle(): boolean {
    return this.addresses.length === 1;
  }

  /** Returns whether a node other than the route's is known to lead. */
  isElsewhere({ address, partition }: Route): boolean {
    const leader = this.#map.leaderOf(partition);
    return leader !== undefined && leader !== address && this.#proven.has(leader);
  }

  /** Returns whether the address has responded, and has not failed since. */
  isProven(address: string): boolean {
    return this.#proven.has(address);
  }

  isSuspect(address: string): boolean {
    return this.#suspects.has(address);
  }

  /** Returns the addresses to ask about the cluster, the most promising first. */
  candidates(): readonly string[] {
    const { addresses } = this;
    const home = addresses.indexOf(this.#home);
    const rotated = [...addresses.slice(home), ...addresses.slice(0, home)];
    const isSuspect = (address: string): boolean => this.#suspects.has(address);
    return [...rotated.filter((address) => !isSuspect(address)), ...rotated.filter(isSuspect)];
  }

  learn(description: ClusterDescription): void {
    this.#map.learn(description);
  }

  answered(address: string): void {
    this.#suspects.answered(address);
    this.#proven.add(address);
    this.#identified.add(address);
  }

  /**
   * Takes the failure of an attempt into account: the next one goes elsewhere where that may help.
   *
   * @returns whether the cluster map may be out of date
   */
  failed(route: Route, error: unknown): boolean {
    // A server that refuses to describe itself may be anybody.
    const isStranger = !this.#isTrusted(route.address);
    if (isClientError(error, 'UNREACHABLE') || isClientError(error, 'CONNECTION_LOST') || isStranger) {
      this.#leave(route.address);
      return true;
    }
    if (!isLogboomError(error)) return false;
    if (error.reason === 'SHUTTING_DOWN' || error.reason === 'ACCESS_UNAVAILABLE') this.#leave(route.address);
    // Another replica may be further, or have the file.
    if (['REPLICA_LAGGING', 'SEGMENT_UNAVAILABLE'].includes(error.reason) && route.address === this.#home)
      this.#moveHome();
    // An isolated node may look for a leader for longer than a call lasts. But the call may also just have been slow, which is
    // no reason to risk an address that is only advertised.
    if (error.reason === 'DEADLINE_EXCEEDED' && route.address === this.#home)
      this.#moveHome((address) => this.#given.includes(address) || this.#proven.has(address));
    if (error.reason === 'NOT_LEADER') this.#refused(route, error.facts['leader_address']);
    return ['SHUTTING_DOWN', 'ACCESS_UNAVAILABLE', 'NOT_LEADER', 'LEADERSHIP_LOST'].includes(error.reason);
  }

  /**
   * Handles NOT_LEADER. The node that the refusal names is tried next, or else any other node.
   *
   * Two nodes that name each other do not make a loop: an attempt that follows a hint is an attempt like any other,
   * with its delay, and counted.
   */
  #refused({ address, partition }: Route, hint: string | number | undefined): void {
    const isKnown = typeof hint === 'string' && hint !== '' && hint !== address;
    if (partition !== undefined) {
      this.#map.forget(partition, address);
      if (isKnown) this.#map.hint(partition, hint);
    }
    if (address !== this.#home) return;
    // Without a table of partitions the hint still says where to go. Only one hint is followed per step of the
    // round-robin.
    if (isKnown && address === this.#roundRobinHome && this.addresses.includes(hint) && !this.#suspects.has(hint))
      this.#home = hint;
    else this.#moveHome();
  }

  #leave(address: string): void {
    this.#suspects.failed(address);
    this.#proven.delete(address);
    if (address === this.#home) this.#moveHome();
  }

  #moveHome(isEligible: (address: string) => boolean = () => true): void {
    const { addresses } = this;
    const index = addresses.indexOf(this.#roundRobinHome);
    const rotated = [...addresses.slice(index + 1), ...addresses.slice(0, index + 1)];
    const others = rotated.filter((address) => address !== this.#home && isEligible(address));
    this.#home = this.#roundRobinHome =
      others.find((address) => !this.#suspects.has(address)) ?? others[0] ?? this.#home;
  }
}
