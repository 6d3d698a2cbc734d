/** The module of the query pool's threads: all that they can do. */
import { serveTasks } from '../platform/worker-pool.js';

serveTasks([]);
