// npm's `prepare`, the only script that npm runs for a package that it installs from a git URL: builds dist/ there.
// npm also runs it after every `npm ci` and `npm install` inside a checkout, which need no build.
import path from 'node:path';

const root = path.dirname(import.meta.dirname);
const calledFrom = process.env['INIT_CWD'] ?? root;
const isInCheckout = `${calledFrom}${path.sep}`.startsWith(`${root}${path.sep}`);

if (!isInCheckout) await import('./setup.mjs');
