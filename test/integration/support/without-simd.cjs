// Loaded with `--require`. Worker threads share V8's flags, and this passes the flag on to child processes of Node.js.
const childProcess = require('node:child_process');

const { spawn } = childProcess;
childProcess.spawn = (command, args, options) =>
  spawn(command, command === process.execPath ? ['--no-enable-sse4-1', ...args] : args, options);
require('node:module').syncBuiltinESMExports();
