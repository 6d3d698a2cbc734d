/** The module of the thread that reads sealed segments. */
import { serveTasks } from '../lib/platform/worker-pool.js';
import { overviewTask, payloadsTask, spansTask, tableTask } from '../services/query/sealed/read-tasks.js';

serveTasks([tableTask, spansTask, overviewTask, payloadsTask]);
