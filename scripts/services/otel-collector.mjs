// The OpenTelemetry Collector, built from its Go modules with the parts that the test uses. A first build takes many minutes.
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export const name = 'OpenTelemetry Collector';
export const consequence = 'OTLP and HEC are tested with libraries only';

const version = '0.165.0';
const core = 'go.opentelemetry.io/collector';
const contrib = 'github.com/open-telemetry/opentelemetry-collector-contrib';
const modules = (...names) => names.map((each) => ({ gomod: `${each} v${version}` }));

const manifest = {
  dist: { name: 'otelcol', output_path: './build' },
  receivers: modules(`${contrib}/receiver/filelogreceiver`),
  processors: modules(`${core}/processor/batchprocessor`),
  exporters: [
    ...modules(`${core}/exporter/otlpexporter`, `${core}/exporter/otlphttpexporter`),
    { gomod: `${contrib}/exporter/splunkhecexporter v0.164.1` },
  ],
};

export const { where, install } = cachedProgram(
  'otelcol',
  `${version}-hec`,
  (run, directory) => {
    writeFileSync(path.join(directory, 'manifest.yaml'), JSON.stringify(manifest));
    run('go', 'run', `${core}/cmd/builder@v${version}`, '--config', 'manifest.yaml');
    return path.join(directory, 'build', 'otelcol');
  },
  { timeoutMs: 2 * 60 * 60_000 },
);
