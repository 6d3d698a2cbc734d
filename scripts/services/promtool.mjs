// Prometheus and promtool, out of Debian 12's package. The package is only unpacked: installing it would start a server.
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

const version = '2.42.0';

const unpack = (name) => (run, directory) => {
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
};

const service = (name, consequence) => ({ name, consequence, ...cachedProgram(name, version, unpack(name)) });

export const promtool = service('promtool', 'Prometheus does not check the metrics');
export const prometheus = service('prometheus', 'recording rules are not tested with Prometheus');
