'use strict';

// npm runs this before `npm start`, whose command needs a POSIX shell. On Windows, the shell's error would hide the real obstacle.
if (process.platform === 'win32') {
  console.error(
    'A Logboom node does not run on Windows, because it must sync directories to keep records safe. ' +
      'Run `npm start` in WSL 2, or `docker compose up --build`.',
  );
  process.exit(1);
}
