/** This is the entry point of the query pool's processes. */
import { ruleTasks } from '../services/alerts/rules/tasks.js';
import { alertTasks } from '../services/alerts/search/tasks.js';
import { fileTasks } from '../services/export/files/tasks.js';
import { serveTasks } from '../lib/platform/worker-pool.js';
import { renderSearchTask } from '../services/protocols/http/search/render-task.js';
import { lokiTasks } from '../services/protocols/loki/search/tasks.js';
import {
  evaluateTask,
  foldTask,
  joinSeriesTask,
  languageTasks,
  maskTask,
  mergeSamplesTask,
  neighboursTask,
  scanTasks,
} from '../services/query/for-query-worker.js';

serveTasks([
  mergeSamplesTask,
  evaluateTask,
  joinSeriesTask,
  neighboursTask,
  ...scanTasks,
  ...languageTasks,
  maskTask,
  foldTask,
  renderSearchTask,
  ...lokiTasks,
  ...fileTasks,
  ...alertTasks,
  ...ruleTasks,
  {
    name: 'check-pipelines',
    // The import is lazy, because most processes only search.
    run: async (given) => (await import('../server/pipelines/central.js')).checkPipelines(given),
  },
  {
    name: 'check-rule-sets',
    run: async (given) => (await import('../services/ingest-rules/written.js')).checkRuleSets(given),
  },
  {
    name: 'preview-parsing',
    run: async (body) => (await import('../collect/agent/processing/preview.js')).previewParsing(body),
  },
]);
