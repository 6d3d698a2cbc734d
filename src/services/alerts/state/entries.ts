/** The entries of `@alerts`, indexed. docs/formats/system-streams.md has their layout. */
import type { SystemTable, TableEntries, TableState } from '../../../server/api/index.js';
import type { LabelSet } from '../common/ports.js';
import type { RulePosition, TimeSpan } from '../common/queries.js';
import type { StoredRulePositions, Starts } from './positions.js';
import { put, Recordings, type RecordingValue } from './recordings.js';
import { rulesOf, type Rule, type StoredRuleGroup } from './rule.js';

/** The position of a sample record. Its text is not stored a second time. */
export interface SamplePosition {
  readonly topic: string;
  readonly shard: number;
  readonly seq: number;
  readonly timeUnixMs: number;
}

/** One occurrence of an alert. It is stored from pending or firing until every receiver knows that it has resolved. */
export interface StoredAlert {
  readonly ruleId: number;
  readonly fingerprint: string;
  /** Later occurrences of the same alert have higher serials. */
  readonly serial: number;
  /** This field is set if the server has raised the alert about the rule itself. */
  readonly trouble?: 'failing' | 'missed' | undefined;
  readonly labels: LabelSet;
  /**
   * The labels of the series. For a log query, only those that `labels` are made of count: the other `$labels` are read
   * from the samples. If `trouble` is set, the key `problem` has its description.
   */
  readonly source: LabelSet;
  /** The value is stored as text, because JSON has no infinity. */
  readonly value: string;
  readonly activeMs: number;
  readonly firedMs?: number | undefined;
  /** The time at which the series disappeared, at which a record last matched, or at which an evaluation was lost. */
  readonly quietSinceMs?: number | undefined;
  readonly resolvedMs?: number | undefined;
  /** The samples are undefined until they have been searched for. */
  readonly samples?: readonly SamplePosition[] | undefined;
  /** The index of the plan's leaf that found the samples. */
  readonly leaf?: number | undefined;
  /** The event times of the matching records. */
  readonly span?: TimeSpan | undefined;
  /** The last state that each receiver has accepted. */
  readonly taken: Readonly<Record<string, Taken>>;
}

/** `stale` is a firing from before a silence that has ended, so the receiver must be told again. It needs feature level 5. */
export type Taken = 'firing' | 'stale' | 'resolved';

/** A silence names its rule, so that it outlasts a change of the query. It needs feature level 5. */
export interface StoredSilence {
  readonly namespace: string;
  readonly group: string;
  readonly rule: string;
  /** An empty fingerprint stands for all alerts of the rule. */
  readonly fingerprint: string;
  readonly author: string;
  readonly fromMs: number;
  readonly untilMs: number;
  /** Somebody has ended it early, which a node with a slower clock must not undo. */
  readonly isEnded?: true;
}

/** This entry exists while the rule has alerts. */
export interface RuleState {
  /** The topics that the rule's alerts come from. */
  readonly topics: readonly string[];
  /** A deleted rule, whose alerts wait for a receiver. */
  readonly deleted?: Rule | undefined;
}

/** How far the ticks of the metric rules have been evaluated. It needs feature level 4. */
export interface EvaluatedTicks {
  readonly untilMs: number;
  /** The rules that had not come so far, by id. */
  readonly behind: Readonly<Record<number, number>>;
}

/** A record for the change topic. It has nothing that comes from a log. */
export interface StateChange {
  readonly timeMs: number;
  readonly namespace: string;
  readonly group: string;
  readonly rule: string;
  readonly fingerprint: string;
  readonly state: 'pending' | 'firing' | 'resolved' | 'inactive';
  readonly labels: LabelSet;
  /** See `TermParts.sender`. It stays in the table. */
  readonly sender?: number | undefined;
}

export type AlertTableValue =
  | StoredRuleGroup
  | StoredAlert
  | StoredSilence
  | RuleState
  | StoredRulePositions
  | Starts
  | EvaluatedTicks
  | RecordingValue
  | readonly StateChange[]
  | number;

export const keys = {
  group: (namespace: string, name: string): string => `group/${JSON.stringify([namespace, name])}`,
  rule: (id: number): string => `rule/${id}`,
  alert: ({ ruleId, fingerprint, serial }: StoredAlert): string => `alert/${ruleId}/${fingerprint}/${serial}`,
  silence: (of: Pick<StoredSilence, 'namespace' | 'group' | 'rule' | 'fingerprint'>): string =>
    `silence/${JSON.stringify([of.namespace, of.group, of.rule, of.fingerprint])}`,
  starts: (id: number): string => `starts/${id}`,
  shard: (stream: string): string => `shard/${stream}`,
  changes: (revision: number): string => `changes/${revision}`,
  tick: (id: number): string => `tick/${id}`,
  evaluated: 'evaluated/',
  lastId: 'last-id/',
} as const;

export const isActive = (alert: StoredAlert): boolean => alert.resolvedMs === undefined;

export const stateOf = ({ firedMs, resolvedMs }: StoredAlert): 'pending' | 'firing' | 'resolved' =>
  resolvedMs !== undefined ? 'resolved' : firedMs === undefined ? 'pending' : 'firing';

export const takenBy = ({ taken }: StoredAlert, receiver: string): Taken | undefined =>
  Object.hasOwn(taken, receiver) ? taken[receiver] : undefined;

const noAlerts: ReadonlyMap<string, StoredAlert> = new Map();
const kindOf = (key: string): string => key.slice(0, key.indexOf('/'));

export class AlertEntries implements TableEntries<AlertTableValue> {
  readonly groups = new Map<string, StoredRuleGroup>();
  readonly alerts = new Map<string, StoredAlert>();
  readonly changes = new Map<string, readonly StateChange[]>();
  readonly silences = new Map<string, StoredSilence>();
  readonly recordings = new Recordings();
  /** The number of pending and firing alerts. */
  activeCount = 0;
  readonly #values = new Map<string, AlertTableValue>();
  readonly #alertsByRule = new Map<number, Map<string, StoredAlert>>();
  #rules: ReadonlyMap<number, Rule> | undefined;

  get size(): number {
    return this.#values.size;
  }

  /** The rules by id. The map keeps its identity until a group changes. */
  get rules(): ReadonlyMap<number, Rule> {
    this.#rules ??= new Map([...this.groups.values()].flatMap(rulesOf).map((rule) => [rule.id, rule]));
    return this.#rules;
  }

  get lastId(): number {
    return (this.get(keys.lastId) as number | undefined) ?? 0;
  }

  get evaluated(): EvaluatedTicks | undefined {
    return this.get(keys.evaluated) as EvaluatedTicks | undefined;
  }

  /** Returns the time of the last evaluation that changed the rule's alerts. */
  tickOf(ruleId: number): number | undefined {
    return this.get(keys.tick(ruleId)) as number | undefined;
  }

  /** The streams that have stored positions. */
  get streams(): string[] {
    return [...this.keys()].filter((key) => kindOf(key) === 'shard').map((key) => key.slice('shard/'.length));
  }

  /** Returns the alert's rule, even if that rule is deleted. */
  ruleOf({ ruleId }: StoredAlert): Rule | undefined {
    return this.rules.get(ruleId) ?? this.stateOf(ruleId)?.deleted;
  }

  stateOf(ruleId: number): RuleState | undefined {
    return this.get(keys.rule(ruleId)) as RuleState | undefined;
  }

  /** Returns the rule's alerts by their table key. */
  alertsOf(ruleId: number): ReadonlyMap<string, StoredAlert> {
    return this.#alertsByRule.get(ruleId) ?? noAlerts;
  }

  positionsOf(stream: string): StoredRulePositions | undefined {
    return this.get(keys.shard(stream)) as StoredRulePositions | undefined;
  }

  /** Returns undefined if the shard was empty, or did not exist, when the rule was applied. */
  startOf({ starts = 0 }: Rule, stream: string): RulePosition | undefined {
    const ends = (this.get(keys.starts(starts)) ?? {}) as Starts;
    return Object.hasOwn(ends, stream) ? ends[stream] : undefined;
  }

  get(key: string): AlertTableValue | undefined {
    return this.#values.get(key);
  }

  keys(): Iterable<string> {
    return this.#values.keys();
  }

  set(key: string, value: AlertTableValue): void {
    this.#values.set(key, value);
    this.#index(key, value);
  }

  delete(key: string): void {
    this.#values.delete(key);
    this.#index(key, undefined);
  }

  #index(key: string, value: AlertTableValue | undefined): void {
    const kind = kindOf(key);
    if (kind === 'alert') this.#indexAlert(key, value as StoredAlert | undefined);
    else if (kind === 'changes') put(this.changes, key, value as readonly StateChange[] | undefined);
    else if (kind === 'silence') put(this.silences, key, value as StoredSilence | undefined);
    else if (kind === 'group') {
      put(this.groups, key, value as StoredRuleGroup | undefined);
      this.#rules = undefined;
    } else this.recordings.index(kind, Number(key.slice(kind.length + 1)), value);
  }

  #indexAlert(key: string, alert: StoredAlert | undefined): void {
    const before = this.alerts.get(key);
    const ruleId = (alert ?? before)?.ruleId ?? 0;
    this.activeCount +=
      Number(alert !== undefined && isActive(alert)) - Number(before !== undefined && isActive(before));
    put(this.alerts, key, alert);
    const ofRule = this.#alertsByRule.get(ruleId) ?? new Map<string, StoredAlert>();
    put(ofRule, key, alert);
    put(this.#alertsByRule, ruleId, ofRule.size === 0 ? undefined : ofRule);
  }
}

export type AlertsState = TableState<AlertEntries>;
export type AlertTable = Pick<
  SystemTable<AlertTableValue, AlertEntries>,
  'read' | 'readApplied' | 'change' | 'changeBytesMax'
>;
