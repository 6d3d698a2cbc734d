/** The module of the node's worker threads: all that they can do. */
import { decodeTask } from '../ingest/decode-task.js';
import { serveTasks } from '../platform/worker-pool.js';
import { jsonFormat } from '../protocols/http/records/json-format.js';
import { linesFormat } from '../protocols/http/records/lines-format.js';
import { renderTask } from '../protocols/http/records/render-task.js';
import { fetchTask, produceTask } from '../protocols/kafka/records/tasks.js';
import { lokiJson } from '../protocols/loki/json-format.js';
import { lokiProtobuf } from '../protocols/loki/protobuf-format.js';
import { otlpJson } from '../protocols/otlp/json-format.js';
import { otlpProtobuf } from '../protocols/otlp/protobuf-format.js';
import { lumberjackFormat } from '../protocols/lumberjack/format.js';
import { countEvents } from '../protocols/lumberjack/frames.js';
import { syslogFormat } from '../protocols/syslog/format.js';
import { ownLogFormat } from './log-topic-format.js';
import type { Format } from '../ingest/format.js';

const formats: readonly Format<never>[] = [
  linesFormat,
  jsonFormat,
  otlpProtobuf,
  otlpJson,
  lokiProtobuf,
  lokiJson,
  syslogFormat,
  lumberjackFormat,
  ownLogFormat,
];

serveTasks([decodeTask(formats), renderTask, countEvents, produceTask, fetchTask]);
