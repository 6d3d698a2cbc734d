import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { expect, test } from 'vitest';
import * as bigEndian from '../../../src/lib/base/bytes.js';
import { asLsn, asReplicaId, asTerm } from '../../../src/lib/base/ids.js';
import { ProtobufReader, ProtobufWriter } from '../../../src/lib/base/protobuf.js';
import { joinWords, whole } from '../../../src/lib/base/whole-numbers.js';
import { manifestName, parseManifestName } from '../../../src/core/snapshot/format/names.js';
import * as littleEndian from '../../../src/core/wal/frame.js';

setFlagsFromString('--allow-natives-syntax');
/** Whether V8 keeps a number as a small integer, and not as a floating-point number. */
const isSmall = runInThisContext('(value) => %IsSmi(value)') as (value: number) => boolean;

test('numbers keep their value', () => {
  for (const value of [0, 5, 2 ** 31 - 1, 2 ** 31, 2 ** 32 + 7, 2 ** 53 - 1]) {
    expect(whole(value)).toBe(value);
    expect(joinWords(Math.floor(value / 2 ** 32), value % 2 ** 32)).toBe(value);
  }
});

test('small numbers are small integers to V8 wherever LSNs and the like are read from', () => {
  // What the test is about: the same, computed without care.
  expect(isSmall(Number.MAX_SAFE_INTEGER - Number.parseInt('1ffffffffffffa', 16))).toBe(false);

  const name = manifestName({ lsn: asLsn(5), term: asTerm(2), replicaId: asReplicaId(1) }, { nextUint32: () => 7 });
  const manifest = parseManifestName(name);
  expect(manifest).toMatchObject({ lsn: 5, term: 2 });
  expect([manifest?.lsn, manifest?.term].map((value) => isSmall(value as number))).toEqual([true, true]);

  const big = new Uint8Array(8);
  bigEndian.writeUint64(big, 0, 5);
  expect(isSmall(bigEndian.readUint64(big, 0))).toBe(true);

  const little = Buffer.alloc(8);
  littleEndian.writeUint64LE(little, 5, 0);
  expect(isSmall(littleEndian.readUint64LE(little, 0))).toBe(true);

  const message = new ProtobufReader(new ProtobufWriter().uint64(1, 5).finish());
  expect(message.next()).toBe(true);
  expect(isSmall(message.uint64())).toBe(true);
});
