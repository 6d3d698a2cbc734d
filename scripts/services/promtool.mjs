// promtool, out of Debian 12's package of Prometheus. The package is only unpacked: installing it would start a server.
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export const name = 'promtool';
export const consequence = 'Prometheus does not check the metrics';

const version = '2.42.0';

export const { where, install } = cachedProgram(name, version, (run, directory) => {
  // Any revision: Debian's mirrors keep only the newest.
  const download = () => run('apt-get', 'download', `prometheus=${version}*`);
  try {
    download();
  } catch {
    // A new machine has no lists of packages, or old ones.
    run('apt-get', 'update', '-qq');
    download();
  }
  run('dpkg-deb', '--extract', readdirSync(directory)[0], 'package');
  return path.join(directory, 'package/usr/bin', name);
});
