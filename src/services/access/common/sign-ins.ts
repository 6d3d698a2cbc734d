/** The stored sign-ins, as any node may use them. */

/** What the provider says about a person. `issuer` and `subject` identify them. */
export interface Identity {
  readonly issuer: string;
  readonly subject: string;
  /** An email address or a user name. The person's name is derived from it at their first sign-in, and then stays. */
  readonly name: string;
  readonly groups: readonly string[];
}

/** A short-lived token of a sign-in, which every protocol accepts. */
export interface AccessToken {
  readonly sha256: string;
  readonly expiresUnixMs: number;
}

export interface SignIn {
  readonly id: string;
  /** The version grows with every renewal. */
  readonly version: number;
  /** The person's `Caller.name`, such as `user=ops@example.com`. */
  readonly name: string;
  readonly issuer: string;
  readonly subject: string;
  readonly roles: readonly string[];
  /** What a renewal needs. It reaches the disks and the repository, so secrets in it must be encrypted. */
  readonly state: string;
  /** No token of the sign-in is valid after this time. */
  readonly endsUnixMs: number;
}

export interface NewSignIn extends Pick<SignIn, 'id' | 'state' | 'endsUnixMs'> {
  readonly identity: Identity;
  readonly token: AccessToken;
}

export interface Renewal extends Pick<SignIn, 'id' | 'version' | 'state'> {
  /** The groups, if the provider has just confirmed them. */
  readonly groups?: readonly string[] | undefined;
  /** A known digest extends that token, and its open connections. A new one leaves the previous tokens to expire. */
  readonly token?: AccessToken | undefined;
}

/** Every method is linearizable, and fails with a retryable LogboomError while the table has no leader. */
export interface SignIns {
  /** @throws LogboomError PERMISSION_DENIED if no role has any of the groups; ACCESS_LIMIT_REACHED */
  begin(signIn: NewSignIn, signal: AbortSignal): Promise<SignIn>;
  /** Returns undefined if the sign-in is unknown or has ended. */
  get(id: string, signal: AbortSignal): Promise<SignIn | undefined>;
  /** Returns undefined if the sign-in has ended or has another version. Groups without a role end all of the user's. */
  renew(renewal: Renewal, signal: AbortSignal): Promise<SignIn | undefined>;
  end(id: string, signal: AbortSignal): Promise<void>;
}
