'use strict';

const { layers, entries, pathOf, rooms, confinedPackages } = require('../scripts/layers.cjs');

const literal = (text) => text.replace(/[.]/g, '[.]');

/** `raft` stands for the folder, `raft/types.ts` for that file alone. */
const patternOf = (item) => literal(pathOf(item)) + (item.endsWith('.ts') ? '$' : '/');

const onlyReexports = (file) => /(^|\/)(index|for-[\w-]+)[.]ts$/.test(file);

const layerRules = Object.entries(layers).map(([layer, allowed]) => ({
  name: `layer-${layer}`,
  comment: `${pathOf(layer)} may import from src/ only: ${[layer, ...allowed].join(', ')} (see scripts/layers.cjs).`,
  severity: 'error',
  from: { path: `^${pathOf(layer)}/` },
  to: { path: '^src/', pathNot: `^(${[layer, ...allowed].map(patternOf).join('|')})` },
}));

const entryRules = Object.entries(entries).flatMap(([layer, files]) => [
  {
    name: `entry-${layer}`,
    comment: `Other layers may import from ${pathOf(layer)} only: ${files.join(', ')} (see scripts/layers.cjs).`,
    severity: 'error',
    from: { path: '^src/', pathNot: `^${pathOf(layer)}/` },
    to: { path: `^${pathOf(layer)}/`, pathNot: `^(${files.map((file) => patternOf(`${layer}/${file}`)).join('|')})` },
  },
  {
    name: `own-entry-${layer}`,
    comment:
      'An entry that only re-exports is for other layers. Within the layer, import the file that defines the name.',
    severity: 'error',
    from: { path: `^${pathOf(layer)}/` },
    to: { path: files.filter(onlyReexports).map((file) => `^${patternOf(`${layer}/${file}`)}`) },
  },
]);

const roomRules = Object.entries(rooms).flatMap(([layer, order]) =>
  order.map((room, index) => {
    const allowed = order.slice(0, index + 1);
    return {
      name: `room-${layer}/${room}`,
      comment: `${pathOf(layer)}/${room} may import from ${pathOf(layer)} only: ${allowed.join(', ')} (see scripts/layers.cjs).`,
      severity: 'error',
      from: { path: `^${pathOf(layer)}/${room}/` },
      to: { path: `^${pathOf(layer)}/`, pathNot: `^${pathOf(layer)}/(${allowed.join('|')})/` },
    };
  }),
);

const packageRules = confinedPackages.map(({ name, package: packageName, importers }) => ({
  name: `package-${name}`,
  comment: `This package is confined to ${importers} (see scripts/layers.cjs).`,
  severity: 'error',
  from: { path: '^src/', pathNot: importers },
  to: { path: `(^|/)node_modules/${packageName}(/|$)|^${packageName}(/|$)` },
}));

const kernelRules = ['base', 'text', 'index', 'columns', 'split', 'rows'].map((folder, index, order) => ({
  name: `kernels-${folder}`,
  comment: `A kernel imports only from its own folder and those before it: ${order.join(', ')}.`,
  severity: 'error',
  from: { path: `^kernels/${folder}/` },
  to: { pathNot: `^kernels/(${order.slice(0, index + 1).join('|')})/` },
}));

/** @type {import('dependency-cruiser').IConfiguration} */
module.exports = {
  forbidden: [
    ...layerRules,
    ...entryRules,
    ...roomRules,
    ...packageRules,
    ...kernelRules,
    {
      name: 'layer-unnamed',
      comment: 'A file of src/ outside the folders that scripts/layers.cjs names.',
      severity: 'error',
      from: { path: '^src/', pathNot: `^(${Object.keys(layers).map(patternOf).join('|')})` },
      to: {},
    },
    {
      name: 'base-imports-nothing',
      comment: 'Everything stands on these layers, so they import neither packages nor node modules.',
      severity: 'error',
      from: { path: '^src/lib/(base|async|records)/' },
      to: { pathNot: '^src/' },
    },
    {
      name: 'record-layout',
      comment: 'One module knows how records are encoded: use its reader or its writer.',
      severity: 'error',
      from: { pathNot: '^src/lib/records/' },
      to: { path: '^src/lib/records/(tags|cursor)[.]ts$' },
    },
    {
      name: 'src-stands-alone',
      comment: 'Nothing that ships imports the simulator, tests, benchmarks or scripts.',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(cluster-sim|console|kernels|test|bench|scripts|bin|dist)/' },
    },
    {
      name: 'console-stands-alone',
      comment:
        'The console knows the server by its HTTP API only. It shares two files of rules for text, which import nothing.',
      severity: 'error',
      from: { path: '^console/' },
      to: { pathNot: '^console/|^src/lib/(base/format|patterns/message-keys)[.]ts$|(^|/)node_modules/(preact|uplot)/' },
    },
    {
      name: 'simulator-without-cli',
      comment: 'The simulator runs the server code; the command line is real I/O all the way.',
      severity: 'error',
      from: { path: '^cluster-sim/' },
      to: { path: '^(src/cli|test|bench)/' },
    },
    {
      name: 'no-build-output',
      comment: 'Sources import sources; dist/ may be stale.',
      severity: 'error',
      from: { path: '^(src|cluster-sim|test|bench)/' },
      to: { path: '^dist/' },
    },
    {
      name: 'no-cycle',
      comment: 'A cycle, of types alone too, is one module in several files: it cannot be read or tested in parts.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    {
      name: 'no-dev-package',
      comment: 'What ships may import only "dependencies" of package.json. The exceptions ship only within a bundle.',
      severity: 'error',
      from: { path: '^src/' },
      to: {
        dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'],
        pathNot:
          'node_modules/(@types|@modelcontextprotocol/server|jose|openid-client|@peculiar/x509|reflect-metadata)/',
      },
    },
    {
      name: 'no-unresolvable',
      comment: 'An import that leads nowhere would slip past every rule above.',
      severity: 'error',
      from: {},
      to: { couldNotResolve: true },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: {
      // The driver of KafkaJS runs in the cache, where its package is installed.
      path: '^(dist|coverage|data|docs|proto|artifacts)/|^(bin/logboom[.]cjs|scripts/start[.]cjs)$|/testdata/|/kafkajs/',
    },
    // Type-only imports count: a layer that needs another's types depends on it.
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    moduleSystems: ['es6', 'cjs'],
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
      extensions: ['.ts', '.tsx', '.js', '.mjs', '.cjs', '.json'],
    },
    skipAnalysisNotInRules: true,
  },
};
