// Builds the package `logboom-client`. It has no dependencies, because those of gRPC and zstd have install scripts: both are
// bundled, and zstd only as WebAssembly.
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import path from 'node:path';
import { build } from 'esbuild';
import ts from 'typescript';
import { licensesOf } from './bundles.mjs';

/**
 * Returns an expression that loads zstd. The client and its worker thread evaluate this text, so that neither needs a file that a
 * user's bundle would lack.
 */
async function zstdExpression(root) {
  const contents = `import { compress, decompress, _WasmModule } from '@cloudpss/zstd/wasm';
    loadedZstd = { compress, decompress, raw: _WasmModule };`;
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    stdin: { contents, resolveDir: root },
    bundle: true,
    format: 'esm',
    minify: true,
    define: { 'import.meta.url': '""' },
    write: false,
    metafile: true,
    logLevel: 'silent',
  });
  const text = `(async () => { 'use strict'; let loadedZstd; ${outputFiles[0].text} return loadedZstd; })()`;
  return { text, files: Object.keys(metafile.inputs) };
}

/** The client reaches neither: zstd is embedded, and grpc-js loads .proto files only for its servers and for load reports. */
const withoutUnused = {
  name: 'without-unused',
  setup(bundler) {
    const filter = /^(@cloudpss\/zstd|@grpc\/proto-loader)/;
    bundler.onResolve({ filter }, ({ path: name }) => ({ path: name, namespace: 'unused' }));
    bundler.onLoad({ filter, namespace: 'unused' }, ({ path: name }) => ({
      contents: `throw new Error('${name} is not part of logboom-client');`,
    }));
  },
};

/** An ES module has no `require`, and `createRequire` would break when a user bundles it as CommonJS. */
const importedBuiltins = {
  name: 'imported-builtins',
  setup(bundler) {
    const filter = new RegExp(`^(node:)?(${builtinModules.join('|')})$`);
    bundler.onResolve({ filter }, ({ path: name, kind }) =>
      kind === 'require-call' ? { path: name, namespace: 'builtin' } : undefined,
    );
    bundler.onLoad({ filter, namespace: 'builtin' }, ({ path: name }) => ({
      contents: `import builtin from '${name}'; module.exports = builtin;`,
    }));
  },
};

/** Returns the files that went into the bundle. */
async function bundle(root, outfile, format, zstd) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/client/index.ts'],
    outfile,
    bundle: true,
    platform: 'node',
    format,
    target: 'node20.15',
    minifySyntax: true,
    define: { embeddedZstd: JSON.stringify(zstd), 'import.meta.url': '""' },
    plugins: format === 'esm' ? [withoutUnused, importedBuiltins] : [withoutUnused],
    metafile: true,
    logLevel: 'silent',
  });
  return Object.keys(metafile.inputs);
}

/** Copies the client's declarations and all that they import, with the names of packages turned into relative paths. */
function copyDeclarations(root, folder) {
  const options = { module: ts.ModuleKind.NodeNext, preserveSymlinks: true };
  // npm packs no folder that is called node_modules.
  const placeOf = (file) =>
    path.join(folder, 'types', path.relative(root, file).replaceAll('node_modules', 'vendor').replace(/^dist/, '.'));
  const entry = path.join(root, 'dist/client/index.d.ts');
  const files = new Set([entry]);
  for (const file of files) {
    let text = readFileSync(file, 'utf8');
    for (const { fileName: name, pos } of ts.preProcessFile(text).importedFiles.toReversed()) {
      if (name.startsWith('node:') || builtinModules.includes(name)) continue;
      const found = ts.resolveModuleName(name, file, options, ts.sys).resolvedModule?.resolvedFileName;
      if (!found?.endsWith('.d.ts')) throw new Error(`${file} imports ${name}, which has no declarations.`);
      files.add(path.resolve(found));
      const relative = path.relative(path.dirname(placeOf(file)), placeOf(found)).replaceAll(path.sep, '/');
      text = text.slice(0, pos) + text.slice(pos).replace(name, `./${relative.replace(/\.d\.ts$/, '.js')}`);
    }
    // TypeScript 6 and later load @types/node only when they are told to.
    if (file === entry) text = `/// <reference types="node" />\n${text}`;
    mkdirSync(path.dirname(placeOf(file)), { recursive: true });
    writeFileSync(placeOf(file), text);
  }
  return [...files].map((file) => path.relative(root, file));
}

function manifestOf(root) {
  const { version, license, engines } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'));
  const types = './types/client/index.d.ts';
  return {
    name: 'logboom-client',
    version,
    description: 'The client of the log server Logboom',
    license,
    engines,
    // The declarations use Buffer. A program in JavaScript does not need them.
    peerDependencies: { '@types/node': '*' },
    peerDependenciesMeta: { '@types/node': { optional: true } },
    type: 'commonjs',
    main: './index.cjs',
    types,
    // Node.js loads one file for `import` and `require`, so that a program has each error class once. Bundlers take `module`.
    exports: { '.': { types, module: './index.mjs', default: './index.cjs' }, './package.json': './package.json' },
  };
}

/** Needs the declarations in dist/. */
export async function buildClientPackage(root, folder) {
  rmSync(folder, { recursive: true, force: true });
  const zstd = await zstdExpression(root);
  const bundled = await Promise.all([
    bundle(root, path.join(folder, 'index.cjs'), 'cjs', zstd.text),
    bundle(root, path.join(folder, 'index.mjs'), 'esm', zstd.text),
  ]);
  const files = [...zstd.files, ...bundled.flat(), ...copyDeclarations(root, folder)];
  writeFileSync(path.join(folder, 'LICENSES.txt'), licensesOf(root, files));
  copyFileSync(path.join(root, 'LICENSE'), path.join(folder, 'LICENSE'));
  copyFileSync(path.join(root, 'src/client/README.md'), path.join(folder, 'README.md'));
  writeFileSync(path.join(folder, 'package.json'), `${JSON.stringify(manifestOf(root), null, 2)}\n`);
}
