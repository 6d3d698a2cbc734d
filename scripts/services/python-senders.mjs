// The OpenTelemetry SDK for Python, and clients of Elasticsearch and Fluentd.
import path from 'node:path';
import { pythonEnvironment } from './python-environment.mjs';

export const name = 'Python senders';
export const consequence = 'the ingest protocols are not tested with senders from PyPI';

const requirements = path.resolve(
  import.meta.dirname,
  '../../test/integration/third-party/testdata/senders/requirements.txt',
);

export const { where, install } = pythonEnvironment(name, requirements);
