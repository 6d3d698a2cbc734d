// Helm and Kubernetes' own programs, as conda-forge builds them, and what a node needs beside them, from Debian.
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';
import { fromConda } from './conda-programs.mjs';

const kubernetesVersion = '1.34.3';

function cniPlugin(plugin) {
  const version = '1.1.1';
  return cachedProgram(plugin, version, (run, directory) => {
    const download = () => run('apt-get', 'download', `containernetworking-plugins=${version}*`);
    try {
      download();
    } catch {
      // A new machine has no lists of packages, or old ones.
      run('apt-get', 'update', '-qq');
      download();
    }
    run('dpkg-deb', '--extract', readdirSync(directory)[0], 'package');
    return path.join(directory, 'package/usr/lib/cni', plugin);
  });
}

/** A service of several programs. `where` answers their paths, one on each line. */
function together(programs) {
  return {
    where() {
      const places = programs.map((program) => program.where());
      return places.includes(undefined) ? undefined : places.join('\n');
    },
    install: () => programs.map((program) => program.install()).find((problem) => problem !== undefined),
  };
}

export const helm = {
  name: 'Helm',
  consequence: 'the chart is not tested',
  ...fromConda('helm', 'kubernetes-helm', '4.2.0'),
};

export const apiServer = {
  name: 'Kubernetes API server',
  consequence: 'nothing is tested against a real API server',
  ...together([
    fromConda('etcd', 'etcd', '3.4.16'),
    fromConda('kube-apiserver', 'kubernetes-server', kubernetesVersion),
    fromConda('kubectl', 'kubernetes-client', kubernetesVersion),
  ]),
};

export const node = {
  name: 'Kubernetes node',
  consequence: 'the chart is not run in a real cluster',
  ...together([
    fromConda('kube-controller-manager', 'kubernetes-server', kubernetesVersion),
    fromConda('kube-scheduler', 'kubernetes-server', kubernetesVersion),
    fromConda('kubelet', 'kubernetes-node', kubernetesVersion),
    fromConda('kube-proxy', 'kubernetes-node', kubernetesVersion),
    ...['bridge', 'host-local', 'loopback'].map(cniPlugin),
  ]),
};
