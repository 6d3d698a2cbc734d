/** Implements the engine's port for templates with the query pool. */
import type { TaskName, Workers } from '../../../lib/platform/worker-pool.js';
import { hasTemplates } from '../common/labels.js';
import type { RuleLanguage } from '../common/ports.js';
import type * as tasks from './tasks.js';
import type { TemplateGlobals } from './templates.js';

const checkRulesTask: TaskName<typeof tasks.checkRulesTask> = { name: 'check-rules' };
const expandTask: TaskName<typeof tasks.expandTask> = { name: 'expand-templates' };

export function ruleLanguage(workers: Workers, globals: () => TemplateGlobals): RuleLanguage {
  return {
    check: (groups, signal) => workers.run(checkRulesTask, groups, [], signal),
    async expand(templates, data, signal) {
      // Plain texts need not wait behind queries.
      if (data.length === 0 || ![templates.labels, templates.annotations].some(hasTemplates))
        return data.map(() => ({ labels: templates.labels, annotations: templates.annotations }));
      return workers.run(expandTask, { templates, data, ...globals() }, [], signal);
    },
  };
}
