/**
 * Bundles the simulator, with the patches of a source mutant if one is asked for.
 *
 * The simulator runs as a bundle because tsx keeps the names of functions by a call for every closure that is made, which
 * takes a quarter of a simulation's time.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import type { Patch } from '../mutants/patches.js';
import { isSourceMutant, sourceMutants, type SourceMutant } from '../mutants/source-mutants.js';

const simulatorEntry = 'cluster-sim/main.ts';
const root = findRoot(import.meta.dirname);
const cache = path.join(root, 'node_modules', '.cache', 'logboom-simulator');
const bundleAgeMsMax = 24 * 3600 * 1000;

/** This file also runs as a part of a bundle, from the cache. */
function findRoot(directory: string): string {
  if (existsSync(path.join(directory, simulatorEntry))) return directory;
  const parent = path.dirname(directory);
  if (parent === directory) throw new Error(`no ${simulatorEntry} in a directory above ${import.meta.dirname}`);
  return findRoot(parent);
}

/**
 * The patched text of each file that the patches name, by absolute path.
 *
 * @throws Error when a patch does not match exactly once
 */
export function applyPatches(mutant: string, patches: readonly Patch[]): Map<string, string> {
  const texts = new Map<string, string>();
  for (const { file, find, replace } of patches) {
    const absolute = path.join(root, file);
    const stale = (problem: string): Error =>
      new Error(
        `The mutant ${mutant} no longer applies: ${problem}. ` +
          'Update its patch in cluster-sim/mutants/source-mutants.ts so that it makes the same bug.',
      );
    if (!existsSync(absolute)) throw stale(`${file} does not exist`);
    const parts = (texts.get(absolute) ?? readFileSync(absolute, 'utf8')).split(find);
    if (parts.length !== 2) throw stale(`${file} contains \`${find}\` ${parts.length - 1} times instead of once`);
    texts.set(absolute, parts.join(replace));
  }
  return texts;
}

/** The server's modules find files, such as those of proto/, from their own place and not from that of the bundle. */
const sourceUrls: Plugin = {
  name: 'source-urls',
  setup(bundler) {
    bundler.onLoad({ filter: /\.ts$/ }, ({ path: file }) => {
      if (!file.startsWith(path.join(root, 'src'))) return undefined;
      const url = JSON.stringify(pathToFileURL(file).href);
      return { contents: readFileSync(file, 'utf8').replaceAll('import.meta.url', url), loader: 'ts' };
    });
  },
};

function patchPlugin(mutant: string, patches: readonly Patch[]): Plugin {
  const texts = applyPatches(mutant, patches);
  return {
    name: mutant,
    setup(bundler) {
      bundler.onLoad({ filter: /\.ts$/ }, ({ path: file }) => {
        const contents = texts.get(file);
        return contents === undefined ? undefined : { contents, loader: 'ts' };
      });
    },
  };
}

/**
 * Answers the path of the bundle. It is named after its content, so that a run whose sources change meanwhile starts all
 * its processes from the same bundle.
 *
 * @param entry relative to the project's root
 */
export function bundle(entry: string, mutant?: SourceMutant): Promise<string> {
  if (mutant === undefined) return bundlePatched(entry, undefined, []);
  const marker = { file: 'cluster-sim/mutants/patched-mutant.ts', find: '= undefined;', replace: `= '${mutant}';` };
  return bundlePatched(entry, mutant, [...sourceMutants[mutant].patches, marker]);
}

/** Like `bundle`, also for a mutant that the simulator does not know. */
export async function bundlePatched(
  entry: string,
  mutant: string | undefined,
  patches: readonly Patch[],
): Promise<string> {
  const name = path.basename(entry, '.ts');
  const { outputFiles } = await build({
    entryPoints: [entry],
    absWorkingDir: root,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node20',
    sourcemap: 'inline',
    sourcesContent: false,
    // The global `Buffer` is a getter, which optimized code does not look through.
    inject: ['scripts/buffer-shim.mjs'],
    plugins: mutant === undefined ? [sourceUrls] : [patchPlugin(mutant, patches), sourceUrls],
    outfile: path.join(cache, `${name}.mjs`),
    write: false,
    logLevel: 'silent',
  });
  const text = outputFiles.map((output) => output.text).join('');
  const hash = createHash('sha256').update(text).digest('hex').slice(0, 16);
  const file = path.join(cache, `${mutant === undefined ? name : `${mutant}-${name}`}-${hash}.mjs`);
  mkdirSync(cache, { recursive: true });
  // Written even if it exists, so that a bundle in use is never an old one, which another process would remove.
  const partial = `${file}.${process.pid}`;
  writeFileSync(partial, text);
  renameSync(partial, file);
  removeOldBundles();
  return file;
}

function removeOldBundles(): void {
  const nowMs = Date.now();
  for (const name of readdirSync(cache)) {
    const file = path.join(cache, name);
    const stats = statSync(file, { throwIfNoEntry: false });
    if (stats !== undefined && nowMs - stats.mtimeMs > bundleAgeMsMax) rmSync(file, { force: true });
  }
}

/** Mutants of the simulated adapters need no patch: for them, as for none, this is the code that ships. */
export function bundleSimulator(mutant: string | undefined): Promise<string> {
  return bundle(simulatorEntry, isSourceMutant(mutant) ? mutant : undefined);
}
