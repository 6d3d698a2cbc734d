// Lists the libraries that ship, in the CycloneDX format. `npm audit --omit=dev` and image scanners miss those that ship only
// inside a bundle, such as the sign-in code, because package.json has them as development dependencies.
import { readFileSync } from 'node:fs';
import path from 'node:path';

/** The layer rule `console-stands-alone` keeps the console from importing any other package. */
export const consolePackages = ['preact', 'uplot'];

/** Returns the installed package that a file belongs to, if there is one. */
export function packageOf(file) {
  const [folder, name] = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file.replaceAll(path.sep, '/')) ?? [];
  return folder === undefined ? undefined : { folder, name };
}

function componentOf(type, { name, version, license }) {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`;
  return { type, name, version, purl, licenses: license && [{ expression: license }] };
}

/** The MCP SDK is itself a bundle. No lock file has the libraries inside it, but its comments give their paths in pnpm's store. */
function librariesInside(code) {
  const paths = code.matchAll(/node_modules\/\.pnpm\/(@?[\w.+-]+)@(\d[^_/\s]*)/g);
  return [...paths].map(([, name, version]) => ({ name: name.replace('+', '/'), version }));
}

/** `inputs` are the files that went into the bundles. The result has no date, so that a build can be repeated byte for byte. */
export function billOfMaterials(root, inputs) {
  const read = (...parts) => readFileSync(path.resolve(root, ...parts), 'utf8');
  const { '': project, ...locked } = JSON.parse(read('package-lock.json')).packages;
  const installed = Object.entries(locked)
    .filter(([, entry]) => !entry.dev)
    .map(([folder, entry]) => ({ name: packageOf(folder).name, ...entry }));

  const files = [...new Set(inputs)].filter(packageOf);
  const folders = new Set([
    ...files.map((file) => packageOf(file).folder),
    ...consolePackages.map((name) => `node_modules/${name}`),
  ]);
  const bundled = [...folders].map((folder) => JSON.parse(read(folder, 'package.json')));
  const nested = files.flatMap((file) => librariesInside(read(file)));

  const libraries = [...nested, ...bundled, ...installed].map((library) => componentOf('library', library));
  const byPurl = new Map(libraries.map((library) => [library.purl, library]));
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: componentOf('application', project) },
    components: [...byPurl.keys()].sort().map((purl) => byPurl.get(purl)),
  };
}
