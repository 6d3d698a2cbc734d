import { builtinModules } from 'node:module';
import js from '@eslint/js';
import { defineConfig, globalIgnores } from 'eslint/config';
import tseslint from 'typescript-eslint';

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
  // And of the client, all but its own ports.
  'src/client/**/!(credentials|tls-credentials|ports).ts',
];

/** The parts of the simulator that run while time is simulated: all but its command line and its engine room. */
const simulated = [
  'cluster-sim/{checkers,clients,faults,groups,network,nodes}/**/*.ts',
  'cluster-sim/{memory-object-store,simulated-{compressor,disk,file-system,object-store,ordered-store,sha256}}.ts',
];

const useSimulated = 'Inside a simulation: take it from the world, the node or the cluster.';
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
const localeSyntax = {
  selector: 'MemberExpression[property.name=/^(localeCompare|toLocale[A-Z])/]',
  message: 'Its result depends on the locale of the machine.',
};

const restrictGlobals = (names, message) => ['error', ...names.map((name) => ({ name, message }))];
const restrictProperties = (message, properties = nondeterministicProperties) => [
  'error',
  ...properties.map((restriction) => ({ ...restriction, message })),
];

export default defineConfig(
  globalIgnores([
    'dist/',
    'coverage/',
    'data/',
    'artifacts/',
    'src/lib/proto/generated/',
    '**/testdata/',
    '**/golden/',
  ]),
  {
    linterOptions: { reportUnusedDisableDirectives: 'error' },
  },
  js.configs.recommended,
  {
    rules: {
      eqeqeq: 'error',
      'no-restricted-imports': ['error', { patterns: [unprefixedBuiltins] }],
    },
  },
  {
    // Plain JavaScript: the launcher and the scripts that run before anything is installed.
    files: ['**/*.{js,mjs,cjs}'],
    languageOptions: {
      globals: Object.fromEntries(
        ['Buffer', 'console', 'performance', 'process', 'setTimeout', 'URL'].map((name) => [name, 'readonly']),
      ),
    },
  },
  {
    files: ['**/*.cjs'],
    languageOptions: { sourceType: 'commonjs', globals: { __dirname: 'readonly' } },
  },
  {
    files: ['**/*.{ts,tsx}'],
    extends: [tseslint.configs.recommendedTypeChecked],
    languageOptions: {
      parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname },
    },
    rules: {
      '@typescript-eslint/consistent-type-imports': ['error', { fixStyle: 'separate-type-imports' }],
      '@typescript-eslint/no-explicit-any': 'error',
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-misused-promises': 'error',
      '@typescript-eslint/no-non-null-assertion': 'error',
      '@typescript-eslint/no-unnecessary-condition': 'off',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { argsIgnorePattern: '^_', varsIgnorePattern: '^_', caughtErrorsIgnorePattern: '^_' },
      ],
      // A port's method is asynchronous for the implementation that needs it.
      '@typescript-eslint/require-await': 'off',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true, allowNullish: true },
      ],
      '@typescript-eslint/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
    },
  },
  {
    files: ['test/**/*.ts', 'bench/**/*.ts'],
    rules: {
      // A test that is wrong about what is there fails all the same.
      '@typescript-eslint/no-non-null-assertion': 'off',
    },
  },
  {
    files: behindPorts,
    // The last two do the I/O that an SDK does for S3. The simulator has a store of its own.
    ignores: ['src/server/api/wire/descriptors.ts', 'src/core/object-store/gcs-{http,tokens}.ts'],
    rules: {
      'no-restricted-globals': restrictGlobals(nondeterministicGlobals, usePort),
      'no-restricted-properties': restrictProperties(usePort),
      'no-restricted-syntax': [
        'error',
        localeSyntax,
        // `new Date(timeMs)` only formats a time that came from the clock port.
        {
          selector: ":matches(NewExpression, CallExpression)[callee.name='Date'][arguments.length=0]",
          message: usePort,
        },
      ],
      'no-restricted-imports': [
        'error',
        {
          paths: [
            { name: 'node:crypto', allowImportNames: ['createHash'], message: `Only createHash is pure. ${usePort}` },
            { name: 'node:zlib', allowImportNames: ['crc32'], message: `Only crc32 is pure and quick. ${usePort}` },
          ],
          patterns: [unprefixedBuiltins, { regex: `^node:(?!(${pureModules.join('|')})$)`, message: usePort }],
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
          patterns: [
            unprefixedBuiltins,
            { regex: `^node:(?!(${[...pureModules, 'http2', 'net', 'tls'].join('|')})$)`, message: usePort },
            // These names open no socket.
            {
              regex: '^node:(net|tls)$',
              allowImportNames: ['isIP', 'checkServerIdentity', 'ConnectionOptions'],
              message: usePort,
            },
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
      'no-restricted-properties': restrictProperties(
        asInput,
        nondeterministicProperties.filter(({ object }) => object !== 'Date'),
      ),
      'no-restricted-syntax': ['error', localeSyntax],
    },
  },
  {
    // The simulator has one seed and one clock; its main program may tell how long it took.
    files: ['cluster-sim/**/*.ts'],
    ignores: ['cluster-sim/main.ts', 'cluster-sim/cli/bundle.ts'],
    rules: { 'no-restricted-properties': restrictProperties('One seed and one clock: use the simulated ones.') },
  },
  {
    // What runs inside a simulation, beside the server's own code.
    files: simulated,
    rules: {
      'no-restricted-globals': restrictGlobals(nondeterministicGlobals, useSimulated),
      'no-restricted-syntax': [
        'error',
        localeSyntax,
        {
          selector: ":matches(NewExpression, CallExpression)[callee.name='Date'][arguments.length=0]",
          message: useSimulated,
        },
      ],
      'no-restricted-imports': [
        'error',
        {
          paths: [{ name: 'node:zlib', allowImportNames: ['crc32'], message: `Only crc32 is pure. ${useSimulated}` }],
          patterns: [unprefixedBuiltins, { regex: '^node:(?!(assert|buffer|path|util|zlib)$)', message: useSimulated }],
        },
      ],
    },
  },
);
