/** The module of the node's worker threads: all that they can do. */
import { decodeTask } from '../ingest/decode-task.js';
import { serveTasks } from '../platform/worker-pool.js';
import { jsonFormat } from '../protocols/http/records/json-format.js';
import { linesFormat } from '../protocols/http/records/lines-format.js';
import type { Format } from '../ingest/format.js';

const formats: readonly Format<never>[] = [linesFormat, jsonFormat];

serveTasks([decodeTask(formats)]);
