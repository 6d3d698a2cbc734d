// grpcurl, as conda-forge builds it.
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export const name = 'grpcurl';
export const consequence = 'reflection is tested with no real client';

const version = '1.9.3';

export const { where, install } = cachedProgram(name, version, (run, directory) => {
  const prefix = path.join(directory, 'environment');
  run('micromamba', 'create', '-qy', '-p', prefix, '--override-channels', '-c', 'conda-forge', `grpcurl==${version}`);
  return path.join(prefix, 'bin', name);
});
