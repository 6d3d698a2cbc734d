/** The tasks of the query pool that check, expand, parse and format rules. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import type { RuleGroup } from '../../../lib/proto/generated/logboom/v1/alerts.js';
import { cutTexts } from '../common/labels.js';
import type { LabelSet, RuleTexts, TemplateData } from '../common/ports.js';
import { ruleNameOf } from './names.js';
import { compileAlertTemplate, fieldProblem, type TemplateGlobals } from './templates.js';
import type { WrittenGroup } from './written.js';

/**
 * The limit on one alert's expanded labels, and on its annotations. It exceeds what an alert keeps, and bounds the
 * result that the consensus thread must read.
 */
const expandedBytesMax = 16 * 1024;

export interface Expansion extends TemplateGlobals {
  readonly templates: RuleTexts;
  readonly data: readonly TemplateData[];
}

/** @throws LogboomError RULE_INVALID */
export const checkRulesTask: Task<readonly RuleGroup[], void> = {
  name: 'check-rules',
  run(groups) {
    for (const { name, labels, rules } of groups) {
      check({ group: name }, 'labels', labels);
      for (const rule of rules)
        for (const kind of ['labels', 'annotations'] as const)
          check({ group: name, rule: ruleNameOf(rule) }, kind, rule[kind]);
    }
  },
};

export const expandTask: Task<Expansion, RuleTexts[]> = {
  name: 'expand-templates',
  run({ templates, data, ...globals }) {
    const expander = (sources: LabelSet): ((item: TemplateData) => LabelSet) => {
      const compiled = Object.entries(sources).map(([name, source]) => [name, compileAlertTemplate(source)] as const);
      return (item) =>
        cutTexts(
          Object.fromEntries(compiled.map(([name, fill]) => [name, fill({ ...item, ...globals })])),
          expandedBytesMax,
        );
    };
    const labels = expander(templates.labels);
    const annotations = expander(templates.annotations);
    return data.map((item) => ({ labels: labels(item), annotations: annotations(item) }));
  },
};

/** @throws LogboomError RULE_INVALID */
export const readRulesTask: Task<{ readonly body: Uint8Array; readonly namespace: string }, WrittenGroup[]> = {
  name: 'read-rules',
  // This task and the next import their code lazily, because most processes only search.
  run: async ({ body, namespace }) => (await import('./rule-file.js')).readRuleFile('request', body, { namespace }),
};

/** Formats one group as a YAML group, and a list of groups as a map by namespace. */
export const writeRulesTask: Task<WrittenGroup | WrittenGroup[], string> = {
  name: 'write-rules',
  async run(groups) {
    const { groupText, namespacesText } = await import('./written.js');
    return Array.isArray(groups) ? namespacesText(groups) : groupText(groups);
  },
};

export const ruleTasks = [checkRulesTask, expandTask, readRulesTask, writeRulesTask];

function check(facts: Readonly<Record<string, string>>, kind: string, fields: LabelSet): void {
  for (const [name, source] of Object.entries(fields)) {
    const problem = fieldProblem(name, source);
    if (problem === undefined) continue;
    const place = Object.entries(facts).map(([what, its]) => `${what} ${JSON.stringify(its)}`);
    throw new LogboomError('RULE_INVALID', `${place.join(', ')}: ${kind}.${name.slice(0, 100)}: ${problem}`, { facts });
  }
}
