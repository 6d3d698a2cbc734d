// Brings a checkout to where it runs: packages installed as package-lock.json says, dist/ built from src/ and
// console/. Does nothing that is already done. Needs only Node and npm, and prints to stderr only.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const root = path.dirname(import.meta.dirname);
const inRoot = (...parts) => path.join(root, ...parts);
const say = (message) => process.stderr.write(`setup: ${message}\n`);

/** Runs a command with its output on stderr; its failure is ours. */
function run(command, args, options = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: ['ignore', 2, 2], ...options });
  if (result.error) say(`cannot run ${command}: ${result.error.message}`);
  if (result.status !== 0) process.exit(result.status ?? 1);
}

function install() {
  // The native packages are built on Node-API, so one installation serves every version of Node.js.
  const lockHash = createHash('sha256')
    .update(readFileSync(inRoot('package-lock.json')))
    .digest('hex');
  const wanted = `${lockHash} ${process.platform}-${process.arch}\n`;
  const stampPath = inRoot('node_modules', '.logboom-setup');
  if (existsSync(stampPath) && readFileSync(stampPath, 'utf8') === wanted) return;

  say('installing packages (npm ci)');
  // npm hands its flags down to scripts: those of `npm pack --dry-run` or `npm install --global` are not meant for this.
  const args = ['ci', '--include=dev', '--include=optional', '--loglevel=error', '--no-dry-run', '--no-global'];
  const npm = process.env['npm_execpath'];
  if (npm && /npm-cli\.[cm]?js$/.test(npm)) run(process.execPath, [npm, ...args]);
  else run('npm', args, { shell: process.platform === 'win32' });
  // Written last: an interrupted install leaves no stamp and starts over.
  writeFileSync(stampPath, wanted);
}

install();
await import('./build.mjs');
