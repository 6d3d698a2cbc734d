/** Lists and deletes what a bucket of S3 with versioning keeps of deleted and replaced objects. */
import { DeleteObjectCommand, ListObjectVersionsCommand, type ObjectVersion } from '@aws-sdk/client-s3';
import { checkNameBeginning } from './names.js';
import { notImplemented, type S3Bucket } from './s3-bucket.js';
import { describeS3Error } from './s3-errors.js';
import type { ObjectOptions, OldVersion } from './types.js';

type ListedVersion = Pick<ObjectVersion, 'Key' | 'VersionId'>;

/** A delete marker is left out while its object has a version, which deleting the marker would bring back. */
export async function listOldVersions(
  bucket: S3Bucket,
  folder: string,
  { signal }: ObjectOptions,
): Promise<OldVersion[]> {
  checkNameBeginning('prefix', folder);
  const noncurrent: ListedVersion[] = [];
  const markers: ListedVersion[] = [];
  const keysWithVersions = new Set<string | undefined>();
  let after = {};
  for (;;) {
    const input = { Bucket: bucket.name, Prefix: bucket.keyPrefix + folder, ...after };
    const page = await bucket.begin(signal).run(
      (abortSignal) =>
        bucket.client.send(new ListObjectVersionsCommand(input), { abortSignal }).catch((error: unknown) => {
          // A store without this request has no versions.
          if (describeS3Error(error).status !== notImplemented) throw error;
        }),
      (error) => bucket.judge(`list the versions in ${folder} (s3:ListBucketVersions)`, error),
    );
    for (const version of page?.Versions ?? []) {
      keysWithVersions.add(version.Key);
      if (version.IsLatest === false) noncurrent.push(version);
    }
    markers.push(...(page?.DeleteMarkers ?? []));
    if (page?.IsTruncated !== true) break;
    after = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
  }
  const oldVersionOf = ({ Key = '', VersionId }: ListedVersion): OldVersion[] => {
    const name = Key.slice(bucket.keyPrefix.length);
    if (VersionId === undefined || !Key.startsWith(bucket.keyPrefix + folder)) return [];
    return [{ name, discard: (options) => discardVersion(bucket, name, VersionId, options?.signal) }];
  };
  const alone = markers.filter(({ Key }) => !keysWithVersions.has(Key)).flatMap(oldVersionOf);
  return [...noncurrent.flatMap(oldVersionOf), ...alone.map((marker) => ({ ...marker, isMarker: true as const }))];
}

/** Each version takes a request of its own, because some stores refuse a whole batch for one locked version. */
async function discardVersion(
  bucket: S3Bucket,
  name: string,
  VersionId: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const command = new DeleteObjectCommand({ ...bucket.object(name), VersionId });
  await bucket.begin(signal).run(
    (abortSignal) =>
      bucket.client.send(command, { abortSignal }).catch((error: unknown) => {
        if (describeS3Error(error).status !== 404) throw error;
      }),
    (error) => bucket.judge(`delete an old version of ${name} (s3:DeleteObjectVersion)`, error),
  );
}
