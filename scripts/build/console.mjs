// Bundles console/ into dist/console. `node scripts/build/console.mjs --watch` does so after every change.
import { readFileSync } from 'node:fs';
import path from 'node:path';
// Later versions of Vite, such as the one that Vitest brings, need Node 20.19.
import { build } from 'vite-6';
import { consolePackages } from './bill-of-materials.mjs';

const isWatching = process.argv.includes('--watch');

export async function buildConsole(root) {
  // Vite takes the mode from here, and a test runner sets it.
  process.env['NODE_ENV'] = 'production';
  await build({
    configFile: false,
    root: path.join(root, 'console'),
    // Relative addresses, so that a proxy may serve the console below a path.
    base: './',
    logLevel: isWatching ? 'info' : 'warn',
    build: {
      outDir: path.join(root, 'dist', 'console'),
      emptyOutDir: true,
      target: 'es2022',
      cssTarget: 'chrome123',
      // The Content-Security-Policy allows no data: addresses.
      assetsInlineLimit: 0,
      modulePreload: { polyfill: false },
      reportCompressedSize: false,
      watch: isWatching ? {} : null,
    },
    plugins: [licenses(root)],
  });
}

/** The bundle has the code of these packages, so their licenses go with it. */
function licenses(root) {
  const textOf = (name) => `${name}\n\n${readFileSync(path.join(root, 'node_modules', name, 'LICENSE'), 'utf8')}`;
  return {
    name: 'licenses',
    generateBundle() {
      this.emitFile({ type: 'asset', fileName: 'LICENSES.txt', source: consolePackages.map(textOf).join('\n\n') });
    },
  };
}

if (isWatching) await buildConsole(path.resolve(import.meta.dirname, '../..'));
