/**
 * Exchanges the compared settings with each peer, once for each connection, because they change only with a restart. A
 * peer's values count until it reports others or is removed, so that a node that is down still holds back a deletion.
 */
import * as z from 'zod';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Configuration } from '../../config/index.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { FormationRecord } from '../common/formation-record.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';
import { agreedConfiguration, reportOf, type SettingsReport } from './compared-settings.js';

export interface SettingsComparisonParts {
  readonly clock: Clock;
  readonly configuration: Configuration;
  readonly nodeId: NodeId;
  readonly view: Pick<ClusterView, 'state' | 'presentNodes'>;
  readonly links: Pick<ClusterLinks, 'hellos' | 'call' | 'handle'>;
}

/** Whatever deletes by a setting, or gives one to a new topic, reads it here. */
export type AgreedSettings = Pick<SettingsComparison, 'agreed' | 'compare'>;

const checkEveryMs = 1000;
/** Every start pauses deletion for a moment, which is not worth a finding. */
const usualPauseMs = 30_000;
/** A lease holds only if every voter waits as long as its leader assumes. */
const timingsKey = 'timings';
const reportSchema = z.record(z.string(), z.union([z.number(), z.boolean(), z.string()]));

export class SettingsComparison {
  readonly #parts: SettingsComparisonParts;
  #own: SettingsReport;
  readonly #reports = new Map<NodeId, SettingsReport>();
  /** The exchange over each connection, by its hello. One that has failed is dropped, so that it is repeated. */
  readonly #exchanges = new WeakMap<object, Promise<void>>();
  /** The hellos of the connections over which a peer has reported. */
  readonly #heard = new WeakSet<object>();
  readonly #send: JsonCall<SettingsReport, SettingsReport>;
  readonly #checks: PeriodicTask;
  #pausedSinceMs: number | undefined;
  #cached: { readonly state: ClusterView['state']; readonly agreed: Configuration } | undefined;

  constructor(parts: SettingsComparisonParts) {
    this.#parts = parts;
    const { leaseDriftBound = 0, electionTimeoutMs, heartbeatMs } = parts.configuration.cluster;
    this.#own = {
      ...reportOf(parts.configuration),
      [timingsKey]: `${leaseDriftBound} ${electionTimeoutMs} ${heartbeatMs}`,
    };
    this.#note(parts.nodeId, this.#own);
    this.#checks = new PeriodicTask(parts.clock, checkEveryMs, () => void this.compare());
    this.#send = serveJsonCall<SettingsReport, SettingsReport>(parts.links, {
      name: 'settings',
      request: reportSchema,
      answer: reportSchema,
      handle: (report, from) => {
        this.#note(from, report);
        return Promise.resolve(this.#own);
      },
    });
  }

  /** The reports of the members that this node has heard since its start, and its own. */
  get reports(): ReadonlyMap<NodeId, SettingsReport> {
    const { nodeId, view } = this.#parts;
    const members = new Set([nodeId, ...(view.presentNodes ?? []).map(({ id }) => id)]);
    return new Map([...this.#reports].filter(([id]) => members.has(id)));
  }

  /** The configuration with the values that delete least. Until a majority has reported, they only shape new topics. */
  get agreed(): Configuration {
    const { configuration, view } = this.#parts;
    if (this.#cached === undefined || this.#cached.state !== view.state) {
      const agreed = agreedConfiguration(configuration, [...this.reports.values()], this.#hasMajority);
      this.#cached = { state: view.state, agreed };
    }
    return this.#cached.agreed;
  }

  /** The members that have not reported, if deletion has been paused unusually long for lack of their reports. */
  get overdue(): NodeId[] {
    const { clock, view } = this.#parts;
    if (this.#hasMajority || clock.monotonicMs() - (this.#pausedSinceMs ?? Infinity) < usualPauseMs) return [];
    return (view.presentNodes ?? []).map(({ id }) => id).filter((id) => !this.#reports.has(id));
  }

  /** Whether no node can have answered a heartbeat under other timings. A new connection may follow a restart. */
  get timingsAgree(): boolean {
    const { hellos } = this.#parts.links;
    return (
      [...hellos.values()].every((hello) => this.#heard.has(hello)) &&
      [...this.reports.values()].every((report) => report[timingsKey] === this.#own[timingsKey])
    );
  }

  get #hasMajority(): boolean {
    return 2 * this.reports.size > (this.#parts.view.presentNodes?.length ?? Infinity);
  }

  run(): void {
    this.#checks.run();
  }

  /** The record says what `auto` means. The node has it before it has peers or takes requests. */
  joined({ retentionForAll }: FormationRecord): void {
    if (this.#parts.configuration.newTopics.retentionForAll !== 'auto') return;
    this.#own = { ...this.#own, 'newTopics.retentionForAll': retentionForAll ?? false };
    this.#note(this.#parts.nodeId, this.#own);
  }

  stop(): Promise<void> {
    return this.#checks.stop();
  }

  /** Resolves when every connected peer has reported, or has failed to. That is usually so already. */
  async compare(): Promise<void> {
    this.#pausedSinceMs = this.#hasMajority ? undefined : (this.#pausedSinceMs ?? this.#parts.clock.monotonicMs());
    const exchanges = [...this.#parts.links.hellos].map(([nodeId, hello]) => {
      const exchange = this.#exchanges.get(hello) ?? this.#exchange(nodeId, hello);
      this.#exchanges.set(hello, exchange);
      return exchange;
    });
    await Promise.all(exchanges);
  }

  #exchange(nodeId: NodeId, hello: object): Promise<void> {
    return this.#send(nodeId, this.#own).then(
      (report) => {
        this.#note(nodeId, report);
        this.#heard.add(hello);
      },
      (error: unknown) => {
        // A node of an earlier release abstains, so that an upgrade does not suspend the defaults.
        if (isLogboomError(error, 'UNIMPLEMENTED')) this.#note(nodeId, {});
        else this.#exchanges.delete(hello);
      },
    );
  }

  #note(nodeId: NodeId, report: SettingsReport): void {
    this.#reports.set(nodeId, report);
    this.#cached = undefined;
  }
}
