// `node reaper.mjs PID DIRECTORY`: when its input ends, kills the children that the process PID has had, and deletes the directory.
import { readFileSync, rmSync } from 'node:fs';
import { clearInterval, setInterval } from 'node:timers';

const [parent, directory] = process.argv.slice(2);
/** By the id of each child, when it started: an id alone may be another process's by now. */
const children = new Map();

function contentOf(file) {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

const startOf = (pid) => contentOf(`/proc/${pid}/stat`).split(') ').at(-1).split(' ')[19];

const looking = setInterval(() => {
  for (const pid of contentOf(`/proc/${parent}/task/${parent}/children`).split(' ').map(Number))
    if (pid > 0 && pid !== process.pid) children.set(pid, startOf(pid));
}, 100);

process.stdin.resume().on('close', () => {
  clearInterval(looking);
  for (const [pid, start] of children) {
    try {
      if (start !== undefined && startOf(pid) === start) process.kill(pid, 'SIGKILL');
    } catch {
      // It has ended a moment ago.
    }
  }
  rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
});
