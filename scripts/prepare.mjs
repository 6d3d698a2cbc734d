// npm's `prepare`, the only script that npm runs for a package that it installs from a git URL: builds dist/ there.
// npm also runs it after every `npm ci` and `npm install` inside a checkout, which need no build.
import path from 'node:path';

const root = path.dirname(import.meta.dirname);
const calledFrom = process.env['INIT_CWD'] ?? root;
const isInCheckout = `${calledFrom}${path.sep}`.startsWith(`${root}${path.sep}`);

// For a global install from git, npm links its temporary clone into place and then unpacks over it while it is being built.
const isGitClone = process.env['_PACOTE_NO_PREPARE_'] !== undefined;
if (isGitClone && process.env['npm_config_global'] === 'true') {
  // npm prints this among its own lines, so it needs a frame to be seen.
  const rule = '='.repeat(66);
  console.error(`${rule}

  npm cannot install logboom globally from a git URL.
  Clone the repository, and run this in the clone:

    npm pack
    npm install --global ./logboom-*.tgz

${rule}`);
  process.exit(1);
}

if (!isInCheckout) await import('./setup.mjs');
