// Bundles console/ into dist/console, unless that was made of the same sources. `--watch` does it after every change.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const root = path.dirname(import.meta.dirname);
const sources = path.join(root, 'console');
const output = path.join(root, 'dist', 'console');
const stampPath = path.join(output, '.sources');
const isWatching = process.argv.includes('--watch');

function digestOfSources() {
  const files = readdirSync(sources, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name));
  const hash = createHash('sha256');
  for (const file of [...files.sort(), import.meta.filename, path.join(root, 'package-lock.json')])
    hash.update(`${path.relative(root, file)}\0`).update(readFileSync(file));
  return hash.digest('hex');
}

const digest = digestOfSources();
if (isWatching || !existsSync(stampPath) || readFileSync(stampPath, 'utf8') !== digest) {
  // Later versions of Vite, such as the one that Vitest brings, need Node 20.19.
  const { build } = await import('vite-6');
  // Vite takes the mode from here, and a test runner sets it.
  process.env['NODE_ENV'] = 'production';
  await build({
    configFile: false,
    root: sources,
    // Relative addresses, so that a proxy may serve the console below a path.
    base: './',
    logLevel: isWatching ? 'info' : 'warn',
    build: {
      outDir: output,
      emptyOutDir: true,
      target: 'es2022',
      cssTarget: 'chrome123',
      // The Content-Security-Policy allows no data: addresses.
      assetsInlineLimit: 0,
      modulePreload: { polyfill: false },
      reportCompressedSize: false,
      watch: isWatching ? {} : null,
    },
    plugins: [licenses()],
  });
  if (!isWatching) writeFileSync(stampPath, digest);
}

/** The bundle has the code of these packages, so their licenses go with it. */
function licenses() {
  const textOf = (name) => `${name}\n\n${readFileSync(path.join(root, 'node_modules', name, 'LICENSE'), 'utf8')}`;
  return {
    name: 'licenses',
    generateBundle() {
      this.emitFile({ type: 'asset', fileName: 'LICENSES.txt', source: ['preact', 'uplot'].map(textOf).join('\n\n') });
    },
  };
}
