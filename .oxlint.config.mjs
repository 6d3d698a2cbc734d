// This file cannot move to .config/, because Oxlint reads its patterns relative to its folder.
import { builtinModules } from 'node:module';
import { defineConfig } from 'oxlint';

/** The deterministic state machines: time, randomness and I/O reach them only as values. */
const deterministic = ['src/core/raft/**/*.ts', 'src/core/streams/**/*.ts', 'src/core/metadata/**/*.ts'];

/** Runs unchanged in the simulator: takes clock, random numbers, disk and network from the ports in src/lib/base/ports. */
const behindPorts = [
  'src/lib/{base,async,records}/**/*.ts',
  'src/lib/zstd/frame.ts',
  'src/core/wal/**/*.ts',
  'src/core/state-store/**/*.ts',
  'src/core/object-store/**/*.ts',
  'src/core/snapshot/**/*.ts',
  'src/core/partition/**/*.ts',
  'src/core/transport/**/*.ts',
  // What the profile `cluster` runs of the server: `NodeServer`, with all that it is made of.
  'src/core/{retention,sealing}/**/*.ts',
  'src/lib/proto/**/*.ts',
  'src/server/cluster/**/*.ts',
  'src/server/api/**/*.ts',
  'src/server/config/{validation,setting-*,settings,*-settings}.ts',
  'src/lib/platform/checksummed-json.ts',
  'src/node/{cluster-access,free-space-monitor,health,node-storage,node-server,stop-sequence}.ts',
  'src/services/protocols/grpc/handlers.ts',
  'src/services/alerts/{*,{common,state,evaluation,methods}/*,search/pages}.ts',
  'src/services/erasure/{*,{common,removal}/*}.ts',
  'src/client/**/*.ts',
];

/** These implement ports, or do the I/O that an SDK does for S3. The simulator has its own. */
const adapters = [
  'src/client/**/{credentials,tls-credentials,ports}.ts',
  'src/server/api/wire/descriptors.ts',
  'src/core/object-store/{http,gcs-tokens,azure,azure-credentials}.ts',
];

/** The parts of the simulator that run while time is simulated: all but its command line and its engine room. */
const simulated = [
  'cluster-sim/{checkers,clients,faults,groups,network,nodes}/**/*.ts',
  'cluster-sim/{memory-object-store,simulated-{compressor,disk,file-system,object-store,ordered-store,sha256}}.ts',
];

const useSimulated = 'Inside a simulation: take it from the world, the node or the cluster.';
const oneSeed = 'One seed and one clock: use the simulated ones.';
const usePort = 'The simulator cannot control it: use the port in src/lib/base/ports.';
const asInput = 'A deterministic state machine gets it as input.';
const bytesAsUint8Array = 'Uint8Array here: bytes must not depend on Node.';

const builtins = builtinModules.filter((name) => !name.startsWith('_') && !name.startsWith('node:'));
/** `import 'fs'` is `import 'node:fs'` by another name, and would pass the rules about `node:*`. */
const unprefixedBuiltins = {
  regex: `^(${builtins.map((name) => name.split('/')[0]).join('|')})(/(promises|posix|win32|strict|web|consumers|types))?$`,
  message: "Import it as 'node:...'.",
};

/** Modules of Node without I/O, time or randomness. Of zlib and crypto, only pure functions (see below). */
const pureModules = ['assert', 'buffer', 'crypto', 'events', 'path', 'path/posix', 'util', 'zlib'];

const nondeterministicGlobals = [
  'setTimeout',
  'setInterval',
  'setImmediate',
  'process',
  'performance',
  'crypto',
  'fetch',
  'WebSocket',
  'globalThis',
  'Intl',
];

const nondeterministicProperties = [
  { object: 'Math', property: 'random' },
  { object: 'Date', property: 'now' },
  { object: 'AbortSignal', property: 'timeout' },
];

/** The order of strings must be the same on every machine, whatever its locale. */
const localeProperties = [
  'localeCompare',
  ...['String', 'DateString', 'TimeString', 'LowerCase', 'UpperCase'].map((name) => `toLocale${name}`),
].map((property) => ({ property, message: 'Its result depends on the locale of the machine.' }));

const nodeModulesBut = (allowed, message) => ({
  group: ['node:*', 'node:*/*', ...allowed.map((name) => `!node:${name}`)],
  message,
});
const restrictGlobals = (names, message) => ['error', ...names.map((name) => ({ name, message }))];
const restrictProperties = (message, properties = nondeterministicProperties) => [
  'error',
  ...properties.map((restriction) => ({ ...restriction, message })),
];

/** These come on top of the category `correctness`, and complete what ESLint and typescript-eslint recommend. */
const recommended = [
  'no-array-constructor',
  'no-case-declarations',
  'no-empty',
  'no-fallthrough',
  'no-prototype-builtins',
  'no-regex-spaces',
  'no-unexpected-multiline',
  'prefer-const',
  'prefer-rest-params',
  'prefer-spread',
];
const recommendedForTypeScript = [
  'ban-ts-comment',
  'no-empty-object-type',
  'no-explicit-any',
  'no-misused-promises',
  'no-namespace',
  'no-non-null-assertion',
  'no-require-imports',
  'no-unnecessary-type-assertion',
  'no-unnecessary-type-constraint',
  'no-unsafe-argument',
  'no-unsafe-assignment',
  'no-unsafe-call',
  'no-unsafe-enum-comparison',
  'no-unsafe-function-type',
  'no-unsafe-member-access',
  'no-unsafe-return',
  'only-throw-error',
  'prefer-promise-reject-errors',
  'restrict-plus-operands',
].map((name) => `typescript/${name}`);
const asErrors = (names) => Object.fromEntries(names.map((name) => [name, 'error']));

const overrides = [
  {
    // The launcher and the scripts that run before anything is installed have no type checker to find a misspelt name.
    files: ['**/*.{js,mjs,cjs}'],
    rules: { 'no-undef': 'error', 'typescript/restrict-template-expressions': 'off' },
  },
  {
    files: ['**/*.{ts,tsx}'],
    rules: {
      ...asErrors(recommendedForTypeScript),
      'no-var': 'error',
      'typescript/consistent-type-imports': ['error', { fixStyle: 'separate-type-imports' }],
      'typescript/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true, allowNullish: true },
      ],
      'typescript/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
    },
  },
  {
    files: ['test/**/*.ts', 'bench/**/*.ts'],
    rules: {
      // A test that is wrong about what is there fails all the same.
      'typescript/no-non-null-assertion': 'off',
    },
  },
  {
    // AssemblyScript has integers of 64 bits, and its enums are plain integers.
    files: ['kernels/**/*.ts'],
    rules: { 'no-loss-of-precision': 'off', 'typescript/no-unsafe-enum-comparison': 'off' },
  },
  {
    files: behindPorts,
    excludeFiles: adapters,
    rules: {
      'no-restricted-globals': restrictGlobals(nondeterministicGlobals, usePort),
      'no-restricted-properties': [...restrictProperties(usePort), ...localeProperties],
      'logboom/no-current-date': 'error',
      'no-restricted-imports': [
        'error',
        {
          paths: [
            { name: 'node:crypto', allowImportNames: ['createHash'], message: `Only createHash is pure. ${usePort}` },
            { name: 'node:zlib', allowImportNames: ['crc32'], message: `Only crc32 is pure and quick. ${usePort}` },
          ],
          patterns: [unprefixedBuiltins, nodeModulesBut(pureModules, usePort)],
        },
      ],
    },
  },
  {
    // The links themselves; the simulator has a network of its own. Time and randomness come from the ports here too.
    files: ['src/core/transport/http2/**/*.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        {
          patterns: [unprefixedBuiltins, nodeModulesBut([...pureModules, 'http2', 'net', 'tls'], usePort)],
          // These names open no socket.
          paths: [
            { name: 'node:net', allowImportNames: ['isIP'], message: usePort },
            { name: 'node:tls', allowImportNames: ['checkServerIdentity', 'ConnectionOptions'], message: usePort },
          ],
        },
      ],
    },
  },
  {
    files: ['src/lib/base/ports/**/*.ts'],
    rules: {
      'no-restricted-globals': [
        ...restrictGlobals(nondeterministicGlobals, usePort),
        { name: 'Buffer', message: bytesAsUint8Array },
      ],
    },
  },
  {
    files: ['src/lib/{base,async,records}/**/*.ts', ...deterministic],
    rules: {
      'no-restricted-imports': ['error', { patterns: [unprefixedBuiltins, { regex: '^node:', message: asInput }] }],
    },
  },
  {
    files: deterministic,
    rules: {
      'no-restricted-globals': [
        ...restrictGlobals(
          [...nondeterministicGlobals, 'Date', 'queueMicrotask', 'WeakRef', 'FinalizationRegistry'],
          asInput,
        ),
        { name: 'Buffer', message: bytesAsUint8Array },
      ],
      'no-restricted-properties': [
        ...restrictProperties(
          asInput,
          nondeterministicProperties.filter(({ object }) => object !== 'Date'),
        ),
        ...localeProperties,
      ],
    },
  },
  {
    // The simulator has one seed and one clock; its main program may tell how long it took.
    files: ['cluster-sim/**/*.ts'],
    excludeFiles: ['cluster-sim/main.ts', 'cluster-sim/cli/bundle.ts'],
    rules: { 'no-restricted-properties': restrictProperties(oneSeed) },
  },
  {
    // What runs inside a simulation, beside the server's own code.
    files: simulated,
    rules: {
      'no-restricted-globals': restrictGlobals(nondeterministicGlobals, useSimulated),
      'no-restricted-properties': [...restrictProperties(oneSeed), ...localeProperties],
      'logboom/no-current-date': 'error',
      'no-restricted-imports': [
        'error',
        {
          paths: [{ name: 'node:zlib', allowImportNames: ['crc32'], message: `Only crc32 is pure. ${useSimulated}` }],
          patterns: [unprefixedBuiltins, nodeModulesBut(['assert', 'buffer', 'path', 'util', 'zlib'], useSimulated)],
        },
      ],
    },
  },
];

export default defineConfig({
  plugins: ['typescript'],
  jsPlugins: ['./.config/lint-rules.mjs'],
  options: { typeAware: true, reportUnusedDisableDirectives: 'error' },
  env: { builtin: true, node: true },
  ignorePatterns: [
    'dist/',
    'coverage/',
    'data/',
    'artifacts/',
    'src/lib/proto/generated/',
    '**/testdata/',
    '**/golden/',
  ],
  categories: { correctness: 'error' },
  rules: {
    ...asErrors(recommended),
    eqeqeq: 'error',
    'no-restricted-imports': ['error', { patterns: [unprefixedBuiltins] }],
    'no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_', caughtErrorsIgnorePattern: '^_' }],
    // These object to what the code does on purpose, such as spreading a string into its characters.
    'typescript/no-meaningless-void-operator': 'off',
    'typescript/no-misused-spread': 'off',
    'typescript/no-useless-default-assignment': 'off',
    'typescript/require-array-sort-compare': 'off',
  },
  overrides,
});
