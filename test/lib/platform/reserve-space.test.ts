/** Reserving space on the real disk, and what happens where the program for it is missing or does not keep its word. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import type * as ChildProcesses from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.js';

vi.mock('node:child_process', async (importOriginal) => {
  const original = await importOriginal<typeof ChildProcesses>();
  return { ...original, spawn: vi.fn(original.spawn) };
});

const mib = 2 ** 20;
const canReserve =
  process.platform === 'linux' &&
  [0xef53, 0x5846_5342, 0x0102_1994].includes(statfsSync(tmpdir()).type) &&
  spawnSync('fallocate', ['--help']).error === undefined;

const shells = (): ChildProcess[] => vi.mocked(spawn).mock.results.map(({ value }) => value as ChildProcess);

/** Of a new file. */
async function reserve(sizeBytes: number): Promise<{ isReserved: boolean; takenBytes: number }> {
  const { nodeDisk } = await import('../../../src/lib/platform/node-disk.js');
  const file = await nodeDisk.open(`${await temporaryDirectory()}/file`, 'create');
  const isReserved = await file.reserve(sizeBytes);
  await file.close();
  return { isReserved, takenBytes: 512 * statSync(file.path).blocks };
}

async function useProgram(script: string | undefined): Promise<void> {
  const directory = await temporaryDirectory();
  const content = `#!/bin/sh\nPATH=/usr/bin:/bin\n${script}\n`;
  if (script !== undefined) writeFileSync(`${directory}/fallocate`, content, { mode: 0o755 });
  vi.stubEnv('PATH', directory);
}

describe('reserving space', () => {
  beforeEach(({ skip }) => {
    skip(!canReserve, 'needs Linux, for fallocate on ext4, XFS or tmpfs');
    vi.resetModules();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  });
  afterEach(() => {
    vi.runAllTimers();
    vi.useRealTimers();
    vi.unstubAllEnvs();
    vi.clearAllMocks();
  });

  test('takes the blocks, with one child process for many files, which ends after a minute', async () => {
    const first = await reserve(mib);
    for (const [at, { isReserved, takenBytes }] of [
      first,
      ...(await Promise.all([2 * mib, 3 * mib].map(reserve))),
    ].entries()) {
      expect(isReserved).toBe(true);
      expect(takenBytes).toBeGreaterThanOrEqual((at + 1) * mib);
    }
    expect(shells()).toHaveLength(1);
    vi.advanceTimersByTime(60_000);
    expect(await once(shells()[0]!, 'exit')).toEqual([0, null]);
    expect((await reserve(mib)).isReserved).toBe(true);
    expect(shells()).toHaveLength(2);
  });

  test.each([
    ['is missing', undefined],
    ['fails', 'exit 1'],
    ['only makes the file longer', 'truncate -s "$2" "$3"'],
    ['loses its shell', 'kill -9 $PPID'],
  ])('is refused when the program %s', async (_name, script) => {
    await useProgram(script);
    for (let round = 0; round < 2; round++) expect((await reserve(mib)).isReserved).toBe(false);
    expect(shells()).toHaveLength(1);
  });

  test('is refused when the program hangs, which is ended first so that it cannot reach a later file', async () => {
    const begun = `${await temporaryDirectory()}/begun`;
    await useProgram(`: > ${begun}; sleep 20; fallocate "$@"`);
    const reserving = reserve(mib);
    while (!existsSync(begun)) await pause(10);
    vi.advanceTimersByTime(10_000);
    expect(await reserving).toEqual({ isReserved: false, takenBytes: 0 });
    // The program and its children have this output too.
    expect(shells()[0]!.stdout!.readableEnded).toBe(true);
  });

  test('waits for a program that has lost its shell, so that its descriptor is not reused', async () => {
    await useProgram('kill -9 $PPID; sleep 0.3; fallocate "$@"');
    expect((await reserve(mib)).takenBytes).toBeGreaterThanOrEqual(mib);
  });

  test('is refused when there is no shell', async () => {
    const original = await vi.importActual<typeof ChildProcesses>('node:child_process');
    const missing = `${await temporaryDirectory()}/sh`;
    vi.mocked(spawn).mockImplementationOnce((_program, list, options) => original.spawn(missing, list, options));
    for (let round = 0; round < 2; round++) expect((await reserve(mib)).isReserved).toBe(false);
  });
});
