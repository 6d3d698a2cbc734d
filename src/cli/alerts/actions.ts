/** Implements the subcommands of `logboom alert`. */
import type { Alert, LogboomClient, RuleGroupList } from '../../client/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { dayMs } from '../../lib/base/units.js';
import { ruleNameOf } from '../../services/alerts/rules/names.js';
import { byNamespace, ruleFileText, writtenGroups, type WrittenGroup } from '../../services/alerts/rules/written.js';
import type { Action } from '../common/action.js';
import type { CommandContext } from '../common/context.js';
import { CommandError, setHint, UsageError } from '../common/failure.js';
import { readFileArgument } from '../common/file-argument.js';
import { escapeControls, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import {
  printEscaped,
  recordingTestLines,
  ruleLines,
  ruleTable,
  silenceText,
  testLines,
  type RuleView,
} from './views.js';

interface AlertOptions {
  readonly namespace?: string;
  readonly group?: string;
  readonly rule?: string;
  readonly prune?: boolean;
  readonly dryRun?: boolean;
  readonly firing?: boolean;
  readonly yaml?: boolean;
  readonly fingerprint?: string;
  readonly for?: number;
  readonly since?: number;
  readonly until?: number;
}

type AlertAction = Action<AlertOptions>;

export const apply: AlertAction = async ({ alerts }, context, files, { namespace, prune: replace, dryRun = false }) => {
  const { signal } = context;
  const namespaces = byNamespace(await readRuleFiles(files, context.io, namespace));
  // One call is for one namespace, and a refusal of the last must not leave the first applied.
  if (namespaces.size > 1 && !dryRun)
    for (const [name, groups] of namespaces) await alerts.apply(name, groups, { replace, dryRun: true, signal });
  for (const [namespace, groups] of namespaces)
    for (const { name, change, warnings } of await alerts.apply(namespace, groups, { replace, dryRun, signal })) {
      await printChange(context, { namespace, group: name, change, dryRun });
      for (const warning of warnings) context.note(escapeControls(`warning: ${warning}`));
    }
};

export const remove: AlertAction = async ({ alerts }, context, [namespace = '', group], { dryRun = false }) => {
  // To the server, an empty name stands for all. In a script it is a variable that was not set.
  if (namespace === '' || group === '') throw new UsageError('a name is empty');
  const { signal } = context;
  const wouldDelete = async (): Promise<string[]> => {
    const { groups } = await alerts.rules({ namespace, group, withoutAlerts: true, signal });
    if (groups.length === 0) throw notFound({ namespace, group });
    return groups.map((each) => each.group?.name ?? '');
  };
  for (const name of await (dryRun ? wouldDelete() : alerts.delete(namespace, { group, signal })))
    await printChange(context, { namespace, group: name, change: 'deleted', dryRun });
};

export const list: AlertAction = async ({ alerts }, context, _, { namespace, group, firing }) => {
  const found = await alerts.rules({ namespace, group, signal: context.signal });
  const rules = viewsOf(found).filter(({ state }) => !firing || state === 'firing');
  if (context.format === 'json') for (const rule of rules) await printEscaped(context, rule, []);
  else if (rules.length > 0) await context.output.write(ruleTable(rules, context.columns));
  else
    context.note(
      found.groups.length > 0 && firing
        ? 'no rule fires'
        : 'no rules on topics that you may read; see `logboom alert apply --help`',
    );
  for (const { name, lastError, warnings } of rules) {
    if (lastError !== '') context.note(escapeControls(`${name}: ${lastError}`));
    for (const warning of warnings) context.note(escapeControls(`warning: ${name}: ${warning}`));
  }
  noteReceivers(context, found);
};

export const show: AlertAction = async ({ alerts }, context, [rule], { namespace, group, yaml }) => {
  const filter = { namespace, group, rule };
  const { signal } = context;
  const found = await alerts.rules({ ...filter, withoutAlerts: yaml, signal });
  if (found.groups.length === 0) throw notFound(filter);
  if (yaml) return context.output.write(ruleFileText(writtenGroups(found.groups)));
  const listed = (await alerts.list({ ...filter, withLines: true, signal })).alerts;
  const rules = viewsOf(found).filter(({ name }) => rule === undefined || name === rule);
  for (const [index, view] of withLines(rules, listed).entries())
    await printEscaped(context, view, [...(index === 0 ? [] : ['']), ...ruleLines(view)]);
  noteReceivers(context, found);
};

export const silence: AlertAction = async (client, context, [rule = ''], options) => {
  const { namespace, group } = await onlyRule(client, context, rule, options);
  const subject = { namespace, group, rule, fingerprint: options.fingerprint };
  const made = await client.alerts.silence(subject, options.for ?? 0, { signal: context.signal });
  await printEscaped(context, { ...subject, ...made }, [`${rule}: silenced ${silenceText(made)}`]);
};

export const unsilence: AlertAction = async (client, context, [rule = ''], options) => {
  const { namespace, group, silences } = await onlyRule(client, context, rule, options);
  const chosen = silences.filter(({ fingerprint }) => fingerprint === (options.fingerprint ?? fingerprint));
  for (const { fingerprint } of chosen) {
    const subject = { namespace, group, rule, fingerprint };
    await client.alerts.endSilence(subject, { signal: context.signal });
    await printEscaped(context, subject, [
      `${rule}: the silence${fingerprint && ` of alert ${fingerprint}`} has ended`,
    ]);
  }
  if (chosen.length === 0) context.note(escapeControls(`${rule} has no such silence`));
  if (options.fingerprint !== undefined && silences.some(({ fingerprint }) => fingerprint === ''))
    context.note('the whole rule stays silenced; leave out --fingerprint to end that');
};

/** Finds the rule of this name, which must be in only one of the groups that the options allow. */
async function onlyRule(
  { alerts }: LogboomClient,
  { signal }: CommandContext,
  rule: string,
  { namespace, group, fingerprint }: AlertOptions,
): Promise<RuleView> {
  // To the server, an empty text stands for all. In a script it is a variable that was not set.
  if (rule === '' || fingerprint === '') throw new UsageError('a name is empty');
  const found = await alerts.rules({ namespace, group, rule, withoutAlerts: true, signal });
  const view = viewsOf(found).find(({ name }) => name === rule);
  if (view === undefined) throw notFound({ namespace, group, rule });
  if (found.groups.length === 1) return view;
  const places = found.groups.map((each) => `--namespace ${each.namespace} --group ${each.group?.name}`);
  throw new UsageError(escapeControls(`several groups have a rule ${rule}; add one of: ${places.join(', ')}`));
}

export const test: AlertAction = async ({ alerts }, context, files, options) => {
  const { since, until, rule: only, givenDeadlineMs: deadlineMs } = options;
  const endUnixMs = until ?? Date.now();
  const startUnixMs = since ?? endUnixMs - dayMs;
  if (startUnixMs >= endUnixMs) throw new UsageError('--since must be before --until, and in the past');
  const groups = await readRuleFiles(files, context.io);
  const rules = groups.flatMap((group) => group.rules.map((rule) => ({ group, rule })));
  const chosen = rules.filter(({ rule }) => only === undefined || ruleNameOf(rule) === only);
  if (chosen.length === 0)
    throw new CommandError('RULE_INVALID', `there is no rule ${only ?? 'to test'} in ${files.join(', ')}`);
  for (const { group, rule } of chosen) {
    const result = await alerts.test(
      { ...group, rules: [rule] },
      { namespace: group.namespace, startUnixMs, endUnixMs: until, deadlineMs, signal: context.signal },
    );
    const names = { namespace: group.namespace, group: group.name, name: ruleNameOf(rule) };
    await printEscaped(
      context,
      { ...names, ...result },
      (rule.record ? recordingTestLines : testLines)(names.name, result),
    );
  }
};

function printChange(
  context: CommandContext,
  told: { namespace: string; group: string; change: string; dryRun: boolean },
): Promise<void> {
  const { namespace, group, change, dryRun } = told;
  return printEscaped(context, told, [
    `${namespace} ${group}: ${dryRun && change !== 'unchanged' ? 'would be ' : ''}${change}`,
  ]);
}

function notFound(filter: Readonly<Record<string, string | undefined>>): LogboomError {
  const given = Object.entries(filter).flatMap(([kind, name]) => (name === undefined ? [] : [`${kind} "${name}"`]));
  const message =
    given.length === 0
      ? 'there are no rules on topics that you may read'
      : `there is no ${given.reverse().join(' in ')}`;
  return new LogboomError('RULE_GROUP_NOT_FOUND', message);
}

function viewsOf({ groups }: RuleGroupList): RuleView[] {
  return groups.flatMap(({ namespace, group, rules, intervalMs, author }) =>
    rules.map((status) => ({
      namespace,
      group: group?.name ?? '',
      name: ruleNameOf(status.rule),
      intervalMs,
      author,
      ...status,
    })),
  );
}

/** The list has the text of the samples, and also the alerts that the server raises about a rule. */
function withLines(rules: readonly RuleView[], listed: readonly Alert[]): RuleView[] {
  const keyOf = ({ namespace, group, fingerprint }: Alert): string => JSON.stringify([namespace, group, fingerprint]);
  const byKey = new Map(listed.map((alert) => [keyOf(alert), alert]));
  const known = new Set(rules.flatMap(({ alerts }) => alerts.map(keyOf)));
  const others = listed.filter((alert) => !known.has(keyOf(alert)));
  return rules.map((view) => ({
    ...view,
    alerts: [
      ...view.alerts.map((alert) => byKey.get(keyOf(alert)) ?? alert),
      ...others.filter(
        ({ namespace, group, rule }) => namespace === view.namespace && group === view.group && rule === view.name,
      ),
    ],
  }));
}

function noteReceivers(context: CommandContext, { groups, receivers, hiddenReceivers }: RuleGroupList): void {
  if (groups.some(({ rules }) => rules.some(({ rule }) => !rule?.record)) && receivers.length + hiddenReceivers === 0)
    context.note(
      'alerts are sent nowhere: the server has no alerts.receivers, alerts.alertmanagerUrls or alerts.webhookUrls',
    );
  for (const { name, waiting, lastError } of receivers)
    if (lastError !== '')
      context.note(escapeControls(`${name} has not taken ${plural(waiting, 'alert')}: ${lastError}`));
}

/** @param namespace overrides the namespaces in the files */
async function readRuleFiles(files: readonly string[], io: CommandIo, namespace?: string): Promise<WrittenGroup[]> {
  if (namespace === '') throw new UsageError('--namespace is empty');
  // The import is lazy, because commands that read no files do not need LogQL.
  const { readRuleFile } = await import('../../services/alerts/rules/rule-file.js');
  const groups: WrittenGroup[] = [];
  const origins = new Map<string, string>();
  for (const file of new Set(files)) {
    const { name, bytes } = await readFileArgument(file, io).catch((error: unknown) => {
      if (isLogboomError(error)) setHint(error, 'Name rule files, as in `logboom alert apply rules/*.yaml`.');
      throw error;
    });
    for (const group of readRuleFile(name, bytes, { namespace, fallback: file === '-' ? 'default' : undefined })) {
      const described = `group ${JSON.stringify(group.name)} of namespace ${JSON.stringify(group.namespace)}`;
      const earlier = origins.get(described);
      if (earlier !== undefined)
        throw new LogboomError(
          'RULE_INVALID',
          `${name}: ${described} is in ${earlier} too; give each file its own "namespace"`,
        );
      origins.set(described, name);
      groups.push(group);
    }
  }
  return groups;
}
