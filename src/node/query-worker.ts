/** The module of the query pool's threads: all that they can do. */
import { fileTasks } from '../export/files/tasks.js';
import { serveTasks } from '../platform/worker-pool.js';
import { renderSearchTask } from '../protocols/http/search/render-task.js';
import { lokiTasks } from '../protocols/loki/search/tasks.js';
import { neighboursTask } from '../query/follow/neighbours-task.js';
import { evaluateTask, mergeSamplesTask } from '../query/metrics/tasks.js';
import { scanTasks } from '../query/scan/tasks.js';
import { writeSegmentTask } from '../query/index/tasks.js';

serveTasks([
  writeSegmentTask,
  mergeSamplesTask,
  evaluateTask,
  neighboursTask,
  ...scanTasks,
  renderSearchTask,
  ...lokiTasks,
  ...fileTasks,
  {
    name: 'check-pipelines',
    // Loaded late: most threads only search.
    run: async (given) => (await import('../pipelines/central.js')).checkPipelines(given),
  },
  {
    name: 'preview-parsing',
    run: async (body) => (await import('../agent/processing/preview.js')).previewParsing(body),
  },
]);
