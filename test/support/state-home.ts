/** Commands that tests start keep their checkpoints in a temporary directory, not in the user's home. */
import { randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll } from 'vitest';

const directory = path.join(tmpdir(), `logboom-state-${randomUUID()}`);
process.env['XDG_STATE_HOME'] = directory;
afterAll(() => rm(directory, { recursive: true, force: true }));
