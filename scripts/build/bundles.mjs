// Bundles each program with its packages, because Node would spend most of a start on finding and linking a thousand files.
// Code behind `import()` gets files of its own, and is loaded when it is used. Names are not shortened, for stack traces.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { build } from 'esbuild';
import { billOfMaterials, packageOf } from './bill-of-materials.mjs';

/** bin/logboom.cjs starts `cli`, and src/lib/platform/package-files.ts finds the others. */
const programs = {
  cli: 'src/cli/main.ts',
  'ingest-worker': 'src/node/worker.ts',
  'query-worker': 'src/node/query-worker.ts',
  'index-worker': 'src/node/index-worker.ts',
  'sealed-worker': 'src/node/sealed-worker.ts',
  'verify-worker': 'src/services/ingest/verify-worker.ts',
  'sql-engine': 'src/services/sql/child/main.ts',
  'log-writer': 'src/lib/own-logs/writer.ts',
  watchdog: 'src/lib/platform/watchdog.ts',
};

/** These packages load native code or, in the case of the AWS SDK, their own parts by name. */
const external = ['@aws-sdk/*', '@cloudpss/zstd', '@duckdb/*', '@node-rs/crc32', 'classic-level', 'msgpackr'];

/** Bundled CommonJS packages need `require` for the modules of Node. */
const banner = `import { createRequire as createBundleRequire } from 'node:module';
const require = createBundleRequire(import.meta.url);`;

/** The gRPC packages find their .proto files from `__dirname`, which must therefore name the installed package. */
const installedLocations = {
  name: 'installed-locations',
  setup(bundler) {
    bundler.onLoad({ filter: /node_modules[\\/]@?grpc.*\.js$/ }, ({ path: file }) => {
      const { name } = packageOf(file);
      const fromMain = path.relative(createRequire(file).resolve(name), path.dirname(file)).replaceAll(path.sep, '/');
      const folder = `require('node:path').join(require.resolve('${name}'), '${fromMain}')`;
      return { contents: readFileSync(file, 'utf8').replaceAll('__dirname', folder) };
    });
  },
};

/** To import a CommonJS package, Node compiles a lexer and scans the package for its exports, in every thread. */
const requiredExports = { '@node-rs/crc32': 'crc32, crc32c', 'classic-level': 'ClassicLevel' };
const requiredPackages = {
  name: 'required-packages',
  setup(bundler) {
    const filter = new RegExp(`^(${Object.keys(requiredExports).join('|')})$`);
    bundler.onResolve({ filter, namespace: 'file' }, ({ path: name }) => ({ path: name, namespace: 'required' }));
    bundler.onLoad({ filter, namespace: 'required' }, ({ path: name }) => ({
      contents: `export const { ${requiredExports[name]} } = require('${name}');`,
    }));
  },
};

/** In a bundle, `import()` of a CommonJS package has no named exports. Neither the compiler nor a test of src/ would notice. */
function refuseLazyCommonJs(inputs) {
  for (const [file, { imports }] of Object.entries(inputs)) {
    const lazy = imports.find((each) => each.kind === 'dynamic-import' && inputs[each.path]?.format === 'cjs');
    if (lazy) throw new Error(`${file} loads ${lazy.original} with import(). Load a module that imports it instead.`);
  }
}

export function licensesOf(root, files) {
  const packages = new Map(files.flatMap((file) => packageOf(file) ?? []).map(({ name, folder }) => [name, folder]));
  const texts = [...packages].sort().map(([name, folder]) => {
    const read = (file) => readFileSync(path.resolve(root, folder, file), 'utf8');
    const { version, license } = JSON.parse(read('package.json'));
    const notices = readdirSync(path.resolve(root, folder)).filter((file) => /^(licen[sc]e|notice)/i.test(file));
    return [`${name} ${version} (${license})`, ...notices.map(read)].join('\n\n');
  });
  return texts.join('\n\n');
}

export async function buildBundles(root) {
  const output = path.join(root, 'dist', 'bundles');
  // The compiled code that bin/logboom.cjs keeps would otherwise grow with every build.
  rmSync(path.join(root, 'dist', '.compile-cache'), { recursive: true, force: true });
  const bundle = async ([name, main]) => {
    const { metafile } = await build({
      absWorkingDir: root,
      entryPoints: { main },
      outdir: path.join(output, name),
      bundle: true,
      splitting: true,
      platform: 'node',
      format: 'esm',
      target: 'node20.15',
      external,
      banner: { js: banner },
      plugins: [installedLocations, requiredPackages],
      minifyWhitespace: true,
      // Node prints the whole line in which an uncaught error was thrown.
      lineLimit: 160,
      sourcemap: true,
      sourcesContent: false,
      metafile: true,
      logLevel: 'silent',
    });
    refuseLazyCommonJs(metafile.inputs);
    return Object.keys(metafile.inputs);
  };
  const files = await Promise.all(Object.entries(programs).map(bundle));
  writeFileSync(path.join(output, 'LICENSES.txt'), licensesOf(root, files.flat()));
  writeFileSync(path.join(output, 'logboom.cdx.json'), JSON.stringify(billOfMaterials(root, files.flat()), null, 2));
}
