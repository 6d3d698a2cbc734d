/** The query pool's processes import this file for the tasks that they serve. */
export { neighboursTask } from './follow/neighbours-task.js';
export { namedByLogs } from './language/named-topics.js';
export { languageTasks } from './language/tasks.js';
export { evaluateTask, joinSeriesTask, mergeSamplesTask } from './metrics/tasks.js';
export { foldTask } from './patterns/fold-task.js';
export { maskTask } from './patterns/mask-task.js';
export { planTask, scanTasks } from './scan/tasks.js';
