/** The threads that write segments import this file for the tasks that they serve. */
export { writeSegmentTask } from './index/tasks.js';
export { buildSealedTask } from './sealed/build-task.js';
