// VictoriaLogs, the peer of the ingest benchmark, built from its module.
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export const name = 'victoria-logs';
export const consequence = 'the ingest benchmark has no peer';

const version = '1.52.2';

export const { where, install } = cachedProgram(name, version, (run, directory) => {
  const program = `github.com/VictoriaMetrics/VictoriaLogs/app/${name}@v${version}`;
  run('env', 'CGO_ENABLED=0', `GOBIN=${path.join(directory, 'bin')}`, 'go', 'install', program);
  return path.join(directory, 'bin', name);
});
