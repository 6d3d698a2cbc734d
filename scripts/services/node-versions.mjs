// One release of each line of Node.js that `engines` allows. The first is the oldest that it allows.
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

const versions = ['20.15.0', '22.24.0', '24.23.0', '26.15.1'];

// These packages carry the official binary, and have no install script.
const platform = `${process.platform}-${process.arch}`;
const packageName = platform === 'darwin-arm64' ? `node-bin-${platform}` : `node-${platform}`;

const serviceOf = (version) => ({
  name: `Node.js ${version}`,
  consequence: 'nothing is tested on that version',
  ...cachedProgram('node', version, (run, directory) => {
    run('npm', 'install', '--prefix', directory, '--no-save', '--ignore-scripts', `${packageName}@${version}`);
    return path.join(directory, 'node_modules', packageName, 'bin', 'node');
  }),
});

export const nodeVersions = versions.map((version) => [`node${parseInt(version)}`, serviceOf(version)]);
