/**
 * The permissions of tokens, and the requirements that a method can have. api/method-table.ts gives each method's
 * requirement.
 */

/**
 * `admin` allows creating, changing and deleting a stream, and `erase` allows erasing single records. No permission
 * includes another.
 */
export const streamPermissions = ['append', 'read', 'admin', 'erase'] as const;
export type StreamPermission = (typeof streamPermissions)[number];

/**
 * - `read` allows viewing nodes and partitions.
 * - `admin` allows viewing and changing them.
 * - `pipelines` allows viewing and changing the agents' pipelines. They affect other machines, so `admin` does not
 *   include this.
 * - `alerts` allows viewing and changing alerting rules, which `admin` allows too.
 * - `access` allows managing tokens, roles and users. Its holder can give itself any other right, so `admin` does not
 *   include this.
 */
export const clusterPermissions = ['read', 'admin', 'pipelines', 'alerts', 'access'] as const;
export type ClusterPermission = (typeof clusterPermissions)[number];

/** The permission that a call needs. */
export type Requirement =
  /** Any valid token is enough. The method itself decides which data the caller may see. */
  | { readonly on: 'token' }
  | { readonly on: 'cluster'; readonly anyOf: readonly ClusterPermission[] }
  /** The token must belong to an agent of the group that the request names in field 1. */
  | { readonly on: 'group' }
  /** The token needs a permission on the stream that the request names in field 1. */
  | { readonly on: 'stream'; readonly anyOf: readonly StreamPermission[] }
  /** The token needs a permission on the stream that each message of the session names. */
  | { readonly on: 'each-message'; readonly anyOf: readonly StreamPermission[] };

const charactersMax = 255;
/** A pattern may contain the characters of a name (streams/common/stream-name.ts), and `*`. */
const allowedPattern = /^[\p{L}\p{M}\p{Nd}._\-/:*]+$/u;

/**
 * The patterns of stream names in grants. `*` matches zero or more characters, including `/`. Any other character
 * matches itself.
 *
 * Returns the reason why a pattern is invalid, or undefined if it is valid.
 */
export function patternFault(pattern: string): string | undefined {
  if (pattern.length < 1 || pattern.length > charactersMax) return `must have 1 to ${charactersMax} characters`;
  if (allowedPattern.test(pattern)) return undefined;
  return 'may consist of letters, digits, . _ - / : and *, which stands for any characters';
}

/** Backtracks only to the last `*`, so the time is bounded by the product of the two lengths. */
export function matchesStreamPattern(pattern: string, name: string): boolean {
  let inPattern = 0;
  let inName = 0;
  let lastStar = -1;
  let afterStar = 0;
  while (inName < name.length) {
    if (pattern[inPattern] === '*') {
      lastStar = inPattern++;
      afterStar = inName;
    } else if (pattern[inPattern] === name[inName]) {
      inPattern++;
      inName++;
    } else if (lastStar >= 0) {
      inPattern = lastStar + 1;
      inName = ++afterStar;
    } else {
      return false;
    }
  }
  while (pattern[inPattern] === '*') inPattern++;
  return inPattern === pattern.length;
}
