/** Rights, and what a method may require; api/method-table.ts says which does what. */

/** `admin` on a stream: to create, change and delete it. `erase`: to erase single records. None of them includes another. */
export const streamPermissions = ['append', 'read', 'admin', 'erase'] as const;
export type StreamPermission = (typeof streamPermissions)[number];

/**
 * `read`: to look at nodes and partitions; `admin`: to look, and to change them. `pipelines`: to see and change what agents
 * collect, which reaches into other machines, so `admin` does not include it. `alerts`: to see and change alerting rules, as `admin`
 * may too.
 */
export const clusterPermissions = ['read', 'admin', 'pipelines', 'alerts'] as const;
export type ClusterPermission = (typeof clusterPermissions)[number];

/** What a call must be allowed. */
export type Requirement =
  /** Any valid token; what is told to whom is the method's business. */
  | { readonly on: 'token' }
  | { readonly on: 'cluster'; readonly anyOf: readonly ClusterPermission[] }
  /** To be an agent of the group that the request names in field 1. */
  | { readonly on: 'group' }
  /** On the stream that the request names in field 1. */
  | { readonly on: 'stream'; readonly anyOf: readonly StreamPermission[] }
  /** On the stream that each message of the session names. */
  | { readonly on: 'each-message'; readonly anyOf: readonly StreamPermission[] };
