// The OpenTelemetry SDK, and clients of Loki, Elasticsearch, HEC and Fluentd. They are too large to make everybody install them with the project.
import path from 'node:path';
import { npmPackages } from './npm-packages.mjs';

export const name = 'JavaScript senders';
export const consequence = 'the ingest protocols are not tested with senders from npm';

const source = path.resolve(import.meta.dirname, '../../test/integration/third-party/testdata/senders');

export const { where, install } = npmPackages(name, source);
