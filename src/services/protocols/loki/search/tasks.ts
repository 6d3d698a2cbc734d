/** The tasks that Loki's search routes run in the query pool. */
import { lokiFieldsTask } from './fields-task.js';
import { lokiPatternsTask } from './patterns-task.js';
import { lokiResultTask } from './result-task.js';
import { lokiSourcesTask, lokiVolumeTask } from './sources-tasks.js';
import { lokiFormatTask, lokiTopicTask } from './text-tasks.js';

export const lokiTasks = [
  lokiResultTask,
  lokiSourcesTask,
  lokiVolumeTask,
  lokiFieldsTask,
  lokiPatternsTask,
  lokiFormatTask,
  lokiTopicTask,
];
