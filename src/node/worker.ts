/** The module of the node's worker threads: all that they can do. */
import { decodeTask } from '../ingest/decode-task.js';
import { serveTasks } from '../platform/worker-pool.js';
import type { Format } from '../ingest/format.js';

const formats: readonly Format<never>[] = [];

export default serveTasks([decodeTask(formats)]);
