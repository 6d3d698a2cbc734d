/** Erasure with a repository on a real S3 server that keeps versions, and locks one of them. */
import { CreateBucketCommand, ListObjectsV2Command, PutObjectLegalHoldCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { append } from '../../services/alerts/support.js';
import { filesWith, untilDone } from '../../services/erasure/support.js';
import { callsOf } from '../../services/groups/support.js';
import { eventually } from '../../support/patience.js';
import { startTestNode } from '../../support/test-node.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';

test.skipIf(s3ServerBinary === undefined)(
  'an erasure deletes old versions, and names those that are locked',
  async () => {
    const server = await S3Server.start({ allowsVersions: true });
    const { endpoint, accessKeyId, secretAccessKey } = server;
    const credentials = { accessKeyId, secretAccessKey };
    const s3 = new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials });
    onTestFinished(() => s3.destroy());
    const Bucket = 'locked';
    await s3.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
    const repository = server.repositoryUrl('logs').replace(server.bucket, Bucket);
    const { node } = await startTestNode({ flags: ['--partitions=1', `--snapshots-repository=${repository}`] });
    const call = callsOf(() => node.api);
    const placesOf = async (text: string): Promise<string[]> =>
      (await Promise.all(server.directories.map((directory) => filesWith(directory, text)))).flat();
    const erase = async (text: string): Promise<readonly string[]> =>
      (await untilDone(call, (await call('Erase', { query: `{} |= "${text}"` })).erasure?.id)).remains;

    await call('CreateTopic', { name: 'web' });
    await append(call, 'web', ['hunter2', 'held-secret', 'kept']);
    await eventually(() => call('CreateSnapshot', { partition: 1 }));
    expect(await placesOf('hunter2')).not.toEqual([]);
    expect(await erase('hunter2')).toEqual([]);
    expect(await placesOf('hunter2')).toEqual([]);

    const { Contents = [] } = await s3.send(new ListObjectsV2Command({ Bucket }));
    const { Key } = Contents.find((object) => object.Key?.includes('/1/segments/'))!;
    await s3.send(new PutObjectLegalHoldCommand({ Bucket, Key, LegalHold: { Status: 'ON' } }));
    expect(await erase('held-secret')).toEqual([
      expect.stringMatching(/^The bucket keeps 1 old version in s3:\/\/locked\/logs\/[^/]+\/1\/\. .*segments/),
    ]);
    expect(await placesOf('held-secret')).not.toEqual([]);
  },
);
