// A container engine with compose, from Debian's packages. It is not started here: the test of the containers starts an engine
// of its own, and stops it again.
import { spawnSync } from 'node:child_process';
import { installPackages } from './debian-packages.mjs';

export const name = 'container engine';
export const consequence = 'the image and the compose file are not tested';

const packages = ['docker.io', 'docker-compose', 'debootstrap', 'iptables'];

const succeeds = (command, ...args) => spawnSync(command, args, { stdio: 'ignore' }).status === 0;

/** What is missing of: a client, a compose command, an engine to start. */
function missing() {
  const found = [];
  if (!succeeds('docker', '--version')) found.push('docker');
  if (composeCommand() === undefined) found.push('docker compose');
  if (!succeeds('dockerd', '--version')) found.push('dockerd');
  return found;
}

function composeCommand() {
  if (succeeds('docker', 'compose', 'version')) return 'docker compose';
  return succeeds('docker-compose', 'version') ? 'docker-compose' : undefined;
}

/** The compose command; undefined when something is missing. */
export const where = () => (missing().length === 0 ? composeCommand() : undefined);

/** Answers why not, or undefined when it is there. */
export function install() {
  if (where() !== undefined) {
    console.log(`container engine: it is there, with ${where()}`);
    return undefined;
  }
  const lacking = `there is no ${missing().join(', ')}`;
  const startedMs = performance.now();
  const problem = installPackages(packages);
  if (problem !== undefined) return `${lacking}, and ${problem}`;
  if (where() === undefined) return `there is no ${missing().join(', ')} even after apt-get install`;
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  console.log(`container engine: installed in ${seconds} s, with ${where()}`);
  return undefined;
}
