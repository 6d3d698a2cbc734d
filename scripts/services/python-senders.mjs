// The OpenTelemetry SDK for Python.
import path from 'node:path';
import { pythonEnvironment } from './python-environment.mjs';

export const name = 'Python senders';
export const consequence = 'OTLP is not tested with the SDK for Python';

const requirements = path.resolve(
  import.meta.dirname,
  '../../test/integration/third-party/testdata/senders/requirements.txt',
);

export const { where, install } = pythonEnvironment(name, requirements);
