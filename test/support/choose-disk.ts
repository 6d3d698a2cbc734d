/** Runs before each test file, and gives it and its child processes the temporary directory that memory-disk.ts has chosen. */
import { expect, inject } from 'vitest';
import { nameOfTestFile } from './durations.js';

const { disk, memory, onDisk } = inject('temporaryDirectories');
process.env['TMPDIR'] = onDisk.includes(nameOfTestFile(expect.getState().testPath!)) ? disk : memory;
