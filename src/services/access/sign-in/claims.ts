/** Reads a person's name and groups from the claims of an ID token or of userinfo. */
import { LogboomError } from '../../../lib/base/errors.js';

export type Claims = Readonly<Record<string, unknown>>;

/** @param cause a fixed word for programs and for the audit */
export const refused = (cause: string, message: string): LogboomError =>
  new LogboomError('SIGN_IN_REFUSED', message, { facts: { cause } });

/** The whole name is tried first, because some claims are URLs. Otherwise dots lead into objects. */
function claimOf(claims: Claims, name: string): unknown {
  return claims[name] ?? name.split('.').reduce<unknown>((value, key) => (value as Claims | undefined)?.[key], claims);
}

export function nameIn(claims: Claims, claim: string): string | undefined {
  const name = claimOf(claims, claim);
  if (typeof name !== 'string' || name === '') return undefined;
  // Anybody could have entered a colleague's address, also as their user name.
  return name.includes('@') && String(claims['email_verified']) === 'false' ? undefined : name;
}

/** Returns undefined if the claim is missing. */
export function groupsIn(claims: Claims, claim: string): string[] | undefined {
  const groups = claimOf(claims, claim) ?? undefined;
  return groups === undefined ? undefined : [groups].flat().filter((group) => typeof group === 'string');
}

/** Entra ID sends a pointer in place of more than 200 groups. */
export function hasOverage(claims: Claims, claim: string): boolean {
  const pointers = claims['_claim_names'] as Claims | undefined;
  return pointers?.[claim] !== undefined || (claim === 'groups' && claims['hasgroups'] === true);
}

export interface Membership {
  /** The groups are undefined if the provider said nothing about them. */
  readonly groups: readonly string[] | undefined;
  readonly hasOverage: boolean;
}

const groupsShownMax = 20;

/** Explains to a person why they have no role. */
export function noRole({ groups = [], hasOverage: isCut }: Membership, claim: string): LogboomError {
  if (isCut) {
    const advice = 'have it send only the groups assigned to this application, or use app roles with oidc.groupsClaim';
    return refused('too-many-groups', `the provider left out your groups, because there are too many: ${advice}`);
  }
  if (groups.length === 0) {
    const advice = 'ask an administrator to add you to a group, or to check oidc.groupsClaim and oidc.scopes';
    return refused('no-role', `the provider lists no groups for you in the claim "${claim}": ${advice}`);
  }
  const shown = groups.slice(0, groupsShownMax).join(', ') + (groups.length > groupsShownMax ? ', ...' : '');
  return refused(
    'no-role',
    `none of your groups (${shown}) has a role: ask an administrator to run "logboom role set"`,
  );
}
