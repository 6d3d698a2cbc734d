// Programs of one file, as conda-forge builds them.
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export function fromConda(program, packageName, version) {
  return cachedProgram(program, version, (run, directory) => {
    const prefix = path.join(directory, 'environment');
    const wanted = `${packageName}==${version}`;
    run('micromamba', 'create', '-qy', '-p', prefix, '--override-channels', '-c', 'conda-forge', wanted);
    return path.join(prefix, 'bin', program);
  });
}

export const grpcurl = {
  name: 'grpcurl',
  consequence: 'reflection is tested with no real client',
  ...fromConda('grpcurl', 'grpcurl', '1.9.3'),
};

export const actionlint = {
  name: 'actionlint',
  consequence: 'the GitHub workflow is not checked',
  ...fromConda('actionlint', 'actionlint', '1.7.12'),
};
