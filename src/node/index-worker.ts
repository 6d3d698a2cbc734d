/** The module of the threads that write segments. They have a pool of their own, because no query should wait for a build. */
import { serveTasks } from '../lib/platform/worker-pool.js';
import { writeSegmentTask } from '../services/query/index/tasks.js';
import { buildSealedTask } from '../services/query/sealed/build-task.js';

serveTasks([writeSegmentTask, buildSealedTask]);
