/** Rules and their alerts: `client.alerts`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/alerts.js';
import { methods } from '../../lib/proto/methods.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { collectResponses, lastOf } from '../search/calls.js';
import { tableCall, type TableCall } from './table-calls.js';

/** proto/logboom/v1/alerts.proto explains the fields. */
export type RuleGroup = Init<messages.RuleGroup>;
export type RuleGroupChange = messages.RuleGroupChange;
export type RuleGroupList = messages.ListRuleGroupsResponse;
export type RuleGroupStatus = messages.RuleGroupStatus;
export type RuleStatus = messages.RuleStatus;
export type Alert = messages.Alert;
export type AlertList = messages.ListAlertsResponse;
export type Silence = messages.Silence;
export type RuleTest = messages.TestRuleResponse;

export interface ApplyRulesOptions extends CallOptions {
  /** Deletes the namespace's other groups. */
  readonly replace?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export type ListRulesOptions = Init<messages.ListRuleGroupsRequest> & CallOptions;
export type ListAlertsOptions = Init<messages.ListAlertsRequest> & CallOptions;

export interface TestRuleOptions extends CallOptions {
  readonly startUnixMs: number;
  /** The default is the current time. */
  readonly endUnixMs?: number | undefined;
  /** The namespace in which the rule would be applied, which matters if the namespace names a tenant. */
  readonly namespace?: string | undefined;
}

/** All alerts of a rule, or with `fingerprint` one of them. */
export interface SilenceSubject {
  readonly namespace: string;
  readonly group: string;
  readonly rule: string;
  readonly fingerprint?: string | undefined;
}

export class Alerts {
  readonly #connection: Connection;
  readonly #call: TableCall;
  readonly #silenceCall: TableCall;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#call = tableCall(connection, systemStreams.alerts, 'alerts');
    this.#silenceCall = tableCall(connection, systemStreams.alerts, 'silences');
  }

  /** Stores all of the groups or none. @throws LogboomError RULE_INVALID, RULE_LIMIT_REACHED */
  async apply(
    namespace: string,
    groups: readonly RuleGroup[],
    options: ApplyRulesOptions = {},
  ): Promise<readonly RuleGroupChange[]> {
    const { replace, dryRun } = options;
    return (await this.#call(methods.ApplyRuleGroups, { namespace, groups, replace, dryRun }, options)).changes;
  }

  /** Returns the groups with the state of their rules, and the receivers. */
  async rules(options: ListRulesOptions = {}): Promise<RuleGroupList> {
    const { namespace, group, rule, withoutAlerts } = options;
    return this.#call(methods.ListRuleGroups, { namespace, group, rule, withoutAlerts }, options);
  }

  /** Returns the pending and firing alerts, the newest first. */
  async list(options: ListAlertsOptions = {}): Promise<AlertList> {
    const { namespace, group, rule, fingerprint, withLines } = options;
    return this.#call(methods.ListAlerts, { namespace, group, rule, fingerprint, withLines }, options);
  }

  /** Deletes one group, or all of the namespace, and returns their names. @throws LogboomError RULE_GROUP_NOT_FOUND */
  async delete(
    namespace: string,
    options: CallOptions & { readonly group?: string | undefined } = {},
  ): Promise<readonly string[]> {
    return (await this.#call(methods.DeleteRuleGroups, { namespace, group: options.group }, options, false)).groups;
  }

  /** Holds back notifications for a time. The subject may be an `Alert`. @throws LogboomError RULE_GROUP_NOT_FOUND */
  async silence(subject: SilenceSubject, durationMs: number, options: CallOptions = {}): Promise<Silence> {
    const { namespace, group, rule, fingerprint } = subject;
    const request = { namespace, group, rule, fingerprint, durationMs };
    return (await this.#silenceCall(methods.SilenceAlerts, request, options)).silence as Silence;
  }

  /** Ends a silence early, and returns whether it was in force. @throws LogboomError RULE_GROUP_NOT_FOUND */
  async endSilence(subject: SilenceSubject, options: CallOptions = {}): Promise<boolean> {
    const { namespace, group, rule, fingerprint } = subject;
    return (await this.#silenceCall(methods.EndSilence, { namespace, group, rule, fingerprint }, options)).ended;
  }

  /** Reports when the group's one rule would have fired. Like a query, this call has no default deadline. */
  async test(group: RuleGroup, options: TestRuleOptions): Promise<RuleTest> {
    const { namespace, startUnixMs, endUnixMs } = options;
    const request = { namespace, group, startUnixMs, endUnixMs };
    const test = await collectResponses(this.#connection, methods.TestRule, request, options, lastOf);
    return test ?? { firings: [], series: [], total: 0, stepMs: 0, kind: '', warnings: [] };
  }
}
