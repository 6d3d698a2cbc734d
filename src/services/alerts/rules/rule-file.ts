/** Reads the rule files of Loki and lokitool. It compiles what users wrote, so a node calls it only in the query pool. */
import path from 'node:path';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { AlertRule } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { FieldError, type ConfigField } from '../../../server/pipelines/field.js';
import { readYamlDocuments } from '../../../server/pipelines/yaml-file.js';
import { leafPipelinesOf, pipelineOf, queryOf } from '../../query/for-validation.js';
import { alertLimits } from '../common/limits.js';
import { recordingProblem } from './names.js';
import { fieldProblem } from './templates.js';
import type { WrittenGroup } from './written.js';

const inSpec = 'this is a resource of Kubernetes; put what it has under "spec" into a file of its own';
const ofGroup = 'it belongs to a group, beside its "name"';
const ofRule = 'it belongs to a rule, in the list under "rules"';
const fileHints = { apiVersion: inSpec, kind: inSpec, metadata: inSpec, spec: inSpec, interval: ofGroup };
const groupHints = {
  alert: ofRule,
  expr: ofRule,
  for: ofRule,
  annotations: ofRule,
  namespace: 'it belongs at the top of the file, beside "groups"',
  evaluation_delay: 'write query_offset',
  source_tenants: 'name the topics in each query, as in {topic=~"web|shop"}',
  remote_write: 'set alerts.remoteWriteUrl on the nodes instead',
};
const ruleHints = {
  name: 'the name of a rule is written as "alert: NAME"',
  query: 'the query is written as "expr: QUERY"',
  interval: ofGroup,
  limit: ofGroup,
  query_offset: ofGroup,
  severity: 'it belongs under "labels"',
  summary: 'it belongs under "annotations"',
  description: 'it belongs under "annotations"',
};

export interface Namespaces {
  /** This namespace overrides those in the file. */
  readonly namespace?: string | undefined;
  /** The namespace of documents that name none. The default is the file's name without its extension, as in lokitool. */
  readonly fallback?: string | undefined;
}

/**
 * Each document has a list under `groups`, or is one group.
 *
 * @param file for messages
 * @throws LogboomError RULE_INVALID, which names the line, the group and the rule
 */
export function readRuleFile(file: string, bytes: Uint8Array, namespaces: Namespaces = {}): WrittenGroup[] {
  let groups: WrittenGroup[];
  try {
    groups = readGroups(file, bytes, namespaces);
  } catch (error) {
    if (!isLogboomError(error, 'CONFIGURATION_INVALID')) throw error;
    throw new LogboomError('RULE_INVALID', error.message, { facts: error.facts });
  }
  if (groups.length > 0) return groups;
  throw new LogboomError('RULE_INVALID', `${file} has no rules: write a list under "groups"`);
}

function readGroups(file: string, bytes: Uint8Array, { namespace, fallback }: Namespaces): WrittenGroup[] {
  const seen = new Set<string>();
  return readYamlDocuments(file, bytes, 'rule', (root) => {
    const isGroup = root.isMap && !hasKey(root, 'groups') && (hasKey(root, 'rules') || hasKey(root, 'name'));
    const top = isGroup ? { groups: root } : root.givenFields(['namespace', 'groups'], fileHints);
    const itsNamespace = namespace ?? top.namespace?.line() ?? fallback ?? path.parse(file).name;
    return (top.groups?.items() ?? []).map((field) =>
      naming('group', field, 'name', () => {
        const group = readGroup(field, itsNamespace);
        const key = JSON.stringify([itsNamespace, group.name]);
        if (seen.has(key)) field.refuse('an earlier group has this name; rename one, or join their rules');
        seen.add(key);
        return group;
      }),
    );
  }).flat();
}

function readGroup(field: ConfigField, namespace: string): WrittenGroup {
  const group = field.givenFields(['name', 'interval', 'limit', 'query_offset', 'labels', 'rules'], groupHints);
  return {
    namespace,
    name: group.name?.line() ?? field.refuse('a group needs a "name"'),
    intervalMs: readInterval(group.interval),
    limit: group.limit?.count(0, 2 ** 31 - 1) ?? 0,
    queryOffsetMs: readDuration(group.query_offset),
    labels: readTemplates(group.labels),
    rules: (group.rules?.items() ?? []).map((rule) =>
      naming('rule', rule, hasKey(rule, 'alert') ? 'alert' : 'record', () => readRule(rule)),
    ),
  };
}

function readRule(field: ConfigField): AlertRule {
  const keys = ['alert', 'record', 'expr', 'for', 'keep_firing_for', 'labels', 'annotations'] as const;
  const rule = field.givenFields(keys, ruleHints);
  const read = {
    alert: rule.alert?.line() ?? (rule.record ? '' : field.refuse('a rule needs a name, as in "alert: ManyErrors"')),
    ...(rule.record && { record: rule.record.line() }),
    expr: readQuery(rule.expr ?? field.refuse('a rule needs a query under "expr"')),
    forMs: readDuration(rule.for),
    keepFiringForMs: readDuration(rule.keep_firing_for),
    labels: readTemplates(rule.labels),
    annotations: readTemplates(rule.annotations),
  };
  const problem = recordingProblem(read, queryOf(read.expr).type === 'log');
  if (problem !== undefined) rule.record?.refuse(problem);
  if (read.forMs > 0 && queryOf(read.expr).type === 'log')
    rule.for?.refuse('a log query fires at once; remove "for", or count the lines with count_over_time');
  return read;
}

function readDuration(field: ConfigField | undefined): number {
  return field?.durationMs(0, alertLimits.durationMs) ?? 0;
}

function readInterval(field: ConfigField | undefined): number {
  const { min, max } = alertLimits.intervalMs;
  return field === undefined || readDuration(field) === 0 ? 0 : field.durationMs(min, max);
}

function readQuery(field: ConfigField): string {
  const text = readText(field, alertLimits.exprBytes);
  try {
    if (queryOf(text).type === 'log') pipelineOf(text);
    else leafPipelinesOf(text);
  } catch (error) {
    if (isLogboomError(error)) field.refuse(error.message);
    throw error;
  }
  return text;
}

function readTemplates(field: ConfigField | undefined): Record<string, string> {
  return Object.fromEntries(
    (field?.entries() ?? []).map(([name, value]) => {
      const text = value.value === null ? '' : readText(value, alertLimits.templateBytes);
      const problem = fieldProblem(name, text);
      return [name, problem === undefined ? text : value.refuse(problem)];
    }),
  );
}

function readText(field: ConfigField, lengthMax: number): string {
  if (field.isMap) field.refuse("YAML takes a text that begins with { for a map; put it in 'single quotes'");
  return field.text({ mayBeEmpty: true, lengthMax });
}

function hasKey({ isMap, value }: ConfigField, key: string): boolean {
  return isMap && Object.hasOwn(value as object, key);
}

/** Says `group "web", rule "Errors"` where the path would say `groups[3].rules[12]`. */
class NamedError extends FieldError {
  readonly names: readonly string[];
  readonly rest: string;

  constructor(cause: FieldError, name: string, depth: number) {
    super(cause.path, cause.problem);
    const inner = cause instanceof NamedError ? cause : undefined;
    this.names = [name, ...(inner?.names ?? [])];
    this.rest = inner?.rest ?? new FieldError(cause.path.slice(depth), cause.problem).message;
    this.message = `${this.names.join(', ')}: ${this.rest}`;
  }
}

function naming<Result>(kind: string, field: ConfigField, key: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof FieldError)) throw error;
    const name = hasKey(field, key) ? (field.value as Record<string, unknown>)[key] : undefined;
    const last = field.path.at(-1);
    const isShown = typeof name === 'string' && /^\P{Cc}{1,200}$/u.test(name);
    const shown = isShown ? `"${name}"` : typeof last === 'number' ? last + 1 : 1;
    throw new NamedError(error, `${kind} ${shown}`, field.path.length);
  }
}
