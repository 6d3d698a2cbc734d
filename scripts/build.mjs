// `npm run build`: makes those parts of dist/ whose sources have changed. Names as arguments choose parts. The build checks no
// types; `npm run check` does.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const root = path.dirname(import.meta.dirname);
const dist = path.join(root, 'dist');
const commonSources = ['package-lock.json', 'tsconfig.json', 'scripts/build.mjs', 'scripts/build'];

/** `outputs` matches paths below dist/. The tools are imported late, because loading them takes longer than the comparison. */
const parts = {
  bundles: {
    sources: ['src'],
    outputs: /^bundles\//,
    load: async () => (await import('./build/bundles.mjs')).buildBundles,
  },
  modules: {
    sources: ['src'],
    outputs: /^(?!bundles\/|console\/).*\.js(\.map)?$/,
    load: async () => (await import('./build/modules.mjs')).buildModules,
  },
  types: {
    sources: ['src/client', 'src/lib', 'src/testing'],
    outputs: /\.d\.ts$/,
    load: async () => (await import('./build/modules.mjs')).buildClientTypes,
  },
  console: {
    sources: ['console', 'src/lib/base/format.ts', 'src/lib/patterns/message-keys.ts'],
    outputs: /^console\//,
    load: async () => (await import('./build/console.mjs')).buildConsole,
  },
};

function filesIn(place) {
  if (!statSync(place).isDirectory()) return [place];
  return readdirSync(place, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name))
    .sort();
}

const digests = new Map();

/** Contents are compared, because git changes the times of files and archives set them back. */
function digestOf(source) {
  if (!digests.has(source)) {
    const hash = createHash('sha256');
    for (const file of filesIn(path.join(root, source)))
      hash.update(`${file.slice(root.length)}\0`).update(readFileSync(file));
    digests.set(source, hash.digest('hex'));
  }
  return digests.get(source);
}

const builtFiles = () => filesIn(dist).map((file) => file.slice(dist.length + 1).replaceAll(path.sep, '/'));

async function update(name, before) {
  const { sources, outputs, load } = parts[name];
  const digest = [...commonSources, ...sources].map(digestOf).join(' ');
  const own = (files) => files.filter((file) => outputs.test(file));
  // The stamp lists the outputs too, so that a deleted file is built again.
  const stampOf = (files) => [digest, ...own(files)].join('\n');
  const stampPath = path.join(dist, `.${name}-stamp`);
  if (existsSync(stampPath) && readFileSync(stampPath, 'utf8') === stampOf(before)) return;

  console.error(`building the ${name}`);
  const build = await load();
  for (const file of [stampPath, ...own(before)]) rmSync(path.resolve(dist, file), { force: true });
  await build(root);
  writeFileSync(stampPath, stampOf(builtFiles()));
}

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts);
const unknown = chosen.filter((name) => !Object.hasOwn(parts, name));
if (unknown.length > 0) {
  console.error(`No such part: ${unknown.join(', ')}. There are: ${Object.keys(parts).join(', ')}.`);
  process.exit(2);
}

mkdirSync(dist, { recursive: true });
const before = builtFiles();
await Promise.all(
  chosen.map((name) =>
    update(name, before).catch((error) => {
      console.error(`The ${name} could not be built: ${error.message}`);
      process.exitCode = 1;
    }),
  ),
);
