/** The module of the threads that write segments. They have a pool of their own, because no query should wait for a build. */
import { serveTasks } from '../lib/platform/worker-pool.js';
import { buildSealedTask, writeSegmentTask } from '../services/query/for-index-worker.js';

serveTasks([writeSegmentTask, buildSealedTask]);
