/** Reads the lists and the errors of Azure Blob Storage. Their XML has a fixed shape, so patterns find the elements. */
import { Refusal, type RefusalMeaning } from './http-bucket.js';
import type { HttpResponse } from './http.js';
import { ObjectStoreError } from './types.js';

export interface BlobItem {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedUnixMs: number;
  readonly isArchived: boolean;
  /** Only a version that is not the current one has this id. */
  readonly oldVersionId: string | undefined;
  readonly isSoftDeleted: boolean;
  /** The whole days for which soft delete still keeps the blob. */
  readonly remainingDays: number | undefined;
}

export interface BlobPage {
  readonly items: readonly BlobItem[];
  readonly nextMarker: string | undefined;
}

const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Returns undefined for an element that is missing or empty. */
function textOf(xml: string, element: string): string | undefined {
  const text = new RegExp(`<${element}>([^<]+)<`).exec(xml)?.[1];
  return text?.replaceAll(/&(amp|lt|gt|quot|apos);/g, (whole, name: string) => entities[name] ?? whole);
}

export function pageOf({ body }: HttpResponse): BlobPage {
  const xml = new TextDecoder().decode(body);
  // Without this check, any other response would look like an empty container.
  if (!xml.trimEnd().endsWith('</EnumerationResults>')) throw new Error('the answer is not a list of blobs');
  if (xml.includes('<ResourceType>directory<')) {
    throw new ObjectStoreError(
      'INVALID',
      'the account has a hierarchical namespace (Data Lake Storage), which lists in another order; use one without it',
    );
  }
  return { items: xml.split('<Blob>').slice(1).map(itemOf), nextMarker: textOf(xml, 'NextMarker') };
}

function itemOf(xml: string): BlobItem {
  const days = textOf(xml, 'RemainingRetentionDays');
  return {
    // The name is copied, because a slice would keep the whole page in memory.
    name: Buffer.from(textOf(xml, 'Name') ?? '').toString(),
    bytes: Number(textOf(xml, 'Content-Length')),
    modifiedUnixMs: Date.parse(textOf(xml, 'Last-Modified') ?? ''),
    isArchived: textOf(xml, 'AccessTier') === 'Archive',
    oldVersionId: /<IsCurrentVersion>true<|<Snapshot>[^<]/.test(xml) ? undefined : textOf(xml, 'VersionId'),
    isSoftDeleted: textOf(xml, 'Deleted') === 'true',
    remainingDays: days === undefined ? undefined : Number(days),
  };
}

/** Only the error's code is quoted, because its text, or a proxy's page, may repeat a signature. */
export function azureRefusal({ status, headers, body }: HttpResponse): Refusal {
  const given = headers['x-ms-error-code'] ?? textOf(new TextDecoder().decode(body), 'Code') ?? '';
  const code = /^\w{1,80}$/.exec(String(given))?.[0] ?? '';
  return new Refusal(status, code, meanings.get(code) ?? meaningOfStatus(status));
}

const lasting = (code: RefusalMeaning['code'], advice: string): RefusalMeaning => ({
  code,
  isTransient: false,
  advice,
});
const transient: RefusalMeaning = { code: 'UNAVAILABLE', isTransient: true };
const archived = lasting(
  'NEEDS_RESTORE',
  'the blob is in the archive tier: remove the lifecycle rule that has moved it there, and rehydrate it',
);
const locked = lasting('DENIED', 'a lease, an immutability policy or a legal hold protects the blob');

const meanings = new Map<string, RefusalMeaning>(
  Object.entries({
    // No other 404 means a missing object, which callers may report as lost.
    BlobNotFound: { code: 'NOT_FOUND', isTransient: false },
    ContainerNotFound: lasting('INVALID', 'create the container first, or correct its name in the URL'),
    Md5Mismatch: transient,
    BlobArchived: archived,
    BlobBeingRehydrated: archived,
    BlobImmutableDueToPolicy: locked,
    BlobImmutableDueToLegalHold: locked,
    LeaseIdMissing: locked,
    SnapshotsPresent: lasting(
      'DENIED',
      'another program has made snapshots of the blob; check that it can do without them, and delete them first',
    ),
    AuthorizationPermissionMismatch: lasting(
      'DENIED',
      'an identity needs the role Storage Blob Data Contributor, or Owner to delete versions, and a SAS the permissions rwdxl',
    ),
  } as const),
);

function meaningOfStatus(status: number): RefusalMeaning {
  if (status === 429 || status === 503) return { ...transient, isThrottled: true };
  if (status >= 500 || status === 408 || status === 409) return transient;
  if (status === 401 || status === 403)
    return lasting('DENIED', "check the credentials and their expiry, the account's firewall and this machine's clock");
  return lasting('INVALID', 'check the account and the endpoint');
}
