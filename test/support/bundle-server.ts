/**
 * Global setup: bundles dist/ and its packages for the servers that tests start. Tests start hundreds, and Node spends half of a
 * start on finding and loading a thousand files. The soak, the tests of the command line and edited builds run dist/ as it is.
 */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import type { Plugin } from 'esbuild';
import { isSoak } from './rounds.js';

const root = path.resolve(import.meta.dirname, '../..');

/** Modules find other files, such as proto/, from their own location. */
const keepLocations: Plugin = {
  name: 'keep-locations',
  setup(bundler) {
    bundler.onLoad({ filter: /\.js$/ }, ({ path: file }) => ({
      contents: readFileSync(file, 'utf8')
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(file).href))
        .replaceAll('__dirname', JSON.stringify(path.dirname(file))),
    }));
  },
};

export default async function bundleServer(): Promise<(() => void) | undefined> {
  if (isSoak || process.env['LOGBOOM_TEST_LAUNCHER'] !== undefined) return undefined;
  // Inside node_modules, where the bundle finds the packages that are left out of it.
  const cache = path.join(root, 'node_modules', '.cache');
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(path.join(cache, 'logboom-server-'));
  await build({
    entryPoints: [path.join(root, 'dist/cli/main.js')],
    outdir: path.join(directory, 'dist/cli'),
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    // Native code, and the SDK that is loaded only for S3.
    external: ['classic-level', 'msgpackr', '@cloudpss/zstd', '@node-rs/crc32', '@aws-sdk/*'],
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
    plugins: [keepLocations],
    logLevel: 'error',
  });
  writeFileSync(path.join(directory, 'package.json'), '{ "type": "module" }\n');
  cpSync(path.join(root, 'bin'), path.join(directory, 'bin'), { recursive: true });
  process.env['LOGBOOM_TEST_LAUNCHER'] = path.join(directory, 'bin/logboom.cjs');
  return () => rmSync(directory, { recursive: true, force: true });
}
