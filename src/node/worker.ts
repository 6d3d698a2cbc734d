/** This is the entry point of the ingest worker threads. */
import { decodeTask } from '../services/ingest/decode-task.js';
import { compareTask } from '../services/ingest/compare-task.js';
import { serveTasks, type Task } from '../lib/platform/worker-pool.js';
import { jsonFormat } from '../services/protocols/http/records/json-format.js';
import { linesFormat } from '../services/protocols/http/records/lines-format.js';
import { renderTask } from '../services/protocols/http/records/render-task.js';
import { fetchTask, produceTask } from '../services/protocols/kafka/records/tasks.js';
import { lokiJson } from '../services/protocols/loki/json-format.js';
import { lokiProtobuf } from '../services/protocols/loki/protobuf-format.js';
import { otlpJson } from '../services/protocols/otlp/json-format.js';
import { otlpProtobuf } from '../services/protocols/otlp/protobuf-format.js';
import { lumberjackFormat } from '../services/protocols/lumberjack/format.js';
import { countEvents } from '../services/protocols/lumberjack/frames.js';
import { splitTask } from '../services/protocols/shippers/common/split-task.js';
import { bulkFormat } from '../services/protocols/shippers/elasticsearch/format.js';
import { fluentFormat } from '../services/protocols/shippers/fluent/format.js';
import { hecFormat } from '../services/protocols/shippers/hec/format.js';
import { syslogFormat } from '../services/protocols/syslog/format.js';
import { ownLogFormat } from './log-topic-format.js';
import type { Format } from '../services/ingest/format.js';
import type { MaskJob, MaskOutcome } from '../services/ingest-rules/all-writers.js';
import type { OpenRules } from '../services/ingest/rules.js';

const formats: readonly Format<never>[] = [
  linesFormat,
  jsonFormat,
  otlpProtobuf,
  otlpJson,
  lokiProtobuf,
  lokiJson,
  syslogFormat,
  lumberjackFormat,
  bulkFormat,
  hecFormat,
  fluentFormat,
  ownLogFormat,
];

const loadRules = async (): Promise<OpenRules> => (await import('../services/ingest-rules/request-rules.js')).openRules;

const maskTask: Task<MaskJob, MaskOutcome> = {
  name: 'mask',
  run: async (job) => (await import('../services/ingest-rules/mask-batch.js')).maskBatch(job),
};

serveTasks([
  maskTask,
  decodeTask(formats, loadRules),
  compareTask,
  renderTask,
  countEvents,
  splitTask([bulkFormat, hecFormat]),
  produceTask,
  fetchTask,
]);
