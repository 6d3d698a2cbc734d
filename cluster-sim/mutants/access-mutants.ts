/** The source mutants of the cluster's tokens and ingest rules. They run in the profile `access`. */
import { replace } from './patches.js';
import type { ProvenMutant } from './sealing-mutants.js';

const tokens = 'src/services/access/mirrored-tokens.ts';

export const accessMutants = {
  'cut-off-node-trusts-its-tokens': {
    description: "a node honours the cluster's tokens however old its copy is",
    provenBy: 'revoked-tokens-are-refused',
    patches: [replace(tokens, 'mirror.ageMs >= cutOffMs', 'mirror.ageMs === Infinity')],
  },
  'revocation-spares-open-calls': {
    description: 'a revocation refuses only new calls',
    provenBy: 'revoked-tokens-are-refused',
    patches: [
      replace('src/server/auth/authenticator.ts', 'this.#cluster = cluster;', 'return void (this.#cluster = cluster);'),
    ],
  },
  'old-copy-denies-new-tokens': {
    description: 'a node that has missed the creation of a token calls it invalid',
    provenBy: 'valid-tokens-are-not-denied',
    patches: [replace(tokens, 'mirror.ageMs < absenceMs', 'mirror.ageMs < Infinity')],
  },
  'starting-node-ignores-rules': {
    description: 'a node that starts does not wait for its copy of the ingest rules',
    provenBy: 'confirmed-ingest-rules-hold',
    patches: [replace('src/services/ingest-rules/node-rules.ts', '? noRules : undefined', '? noRules : noRules')],
  },
} satisfies Record<string, ProvenMutant>;
