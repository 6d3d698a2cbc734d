/** A store that is full, or may only be read, when it is opened. */
import { expect, test } from 'vitest';
import { RandomStream } from '../../../cluster-sim/engine/random.js';
import { World } from '../../../cluster-sim/engine/world.js';
import { SimulatedClock, settleLater } from '../../../cluster-sim/simulated-clock.js';
import { SimulatedDisk } from '../../../cluster-sim/simulated-disk.js';
import type { DiskErrorCode } from '../../../src/lib/base/ports/disk.js';
import { openObjectStore, type ObjectStore } from '../../../src/core/object-store/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';

const location = { kind: 'file', directory: '/data/snapshots' } as const;
const content = Uint8Array.of(1, 2, 3);
const bytesMax = 10;

interface Surroundings {
  readonly open: (withoutProbe?: boolean) => Promise<ObjectStore>;
  /** Every write fails so; undefined: none. */
  readonly refuse: (code: DiskErrorCode | undefined) => void;
  /** Names that were given to objects since. */
  readonly links: string[];
}

function simulated(work: (surroundings: Surroundings) => Promise<void>): Promise<void> {
  const world = new World();
  const clock = new SimulatedClock(world);
  const disk = new SimulatedDisk(clock, new RandomStream(1, 'disk'));
  const random = new RandomStream(1, 'objects');
  const links: string[] = [];
  const refuse = (code: DiskErrorCode | undefined): void => {
    disk.intercept = ({ kind, path }) => {
      if (kind === 'link') links.push(path);
      return code !== undefined && ['write', 'link'].includes(kind) ? { kind: 'fail', code } : undefined;
    };
  };
  refuse(undefined);
  const open = (withoutProbe = false): Promise<ObjectStore> =>
    openObjectStore(location, { ...nodeEnvironmentParts, disk: disk.mount(), clock, random }, { withoutProbe });
  return settleLater(world, () => work({ open, refuse, links }));
}

test('a full store opens, so that room can be made in it', () =>
  simulated(async ({ open, refuse, links }) => {
    await (await open()).putIfAbsent('old', [content]);
    refuse('ENOSPC');
    const store = await open();
    expect(await store.get('old', { bytesMax })).toEqual(content);
    expect(await store.putIfAbsent('old', [content])).toBe('exists');
    await expect(store.putIfAbsent('new', [content])).rejects.toMatchObject({ code: 'FULL' });
    await store.delete(['old']);
    expect(await store.list('', { limit: 10 })).toEqual([]);
    refuse(undefined);
    links.length = 0;
    expect(await Promise.all(['new', 'newer'].map((name) => store.putIfAbsent(name, [content])))).toEqual([
      'created',
      'created',
    ]);
    // What it could not be asked when it was opened.
    expect(links[0]).toContain('logboom-probe');
    expect(links.at(-1)).not.toContain('logboom-probe');
  }));

test('a store that is only read need not be writable', () =>
  simulated(async ({ open, refuse }) => {
    await (await open()).putIfAbsent('old', [content]);
    refuse('EACCES');
    await expect(open()).rejects.toMatchObject({ code: 'DENIED' });
    const store = await open(true);
    expect(await store.get('old', { bytesMax })).toEqual(content);
  }));

test('a store that is only to be read is left as it is, and is refused where there is none', () =>
  simulated(async ({ open }) => {
    await expect(open(true)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    const written = await open();
    await written.putIfAbsent('old', [content]);
    expect(await (await open(true)).get('old', { bytesMax })).toEqual(content);
  }));
