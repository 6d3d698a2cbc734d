// `npm run pack:client [FOLDER]`: builds the package `logboom-client` in FOLDER, or in artifacts/, and prints the path of its tarball.
import { execSync } from 'node:child_process';
import path from 'node:path';
import { buildClientPackage } from './build/client-package.mjs';

const root = path.dirname(import.meta.dirname);
const destination = path.resolve(process.argv[2] ?? path.join(root, 'artifacts'));
const folder = path.join(destination, 'logboom-client');

await buildClientPackage(root, folder);
const packed = execSync('npm pack --json --pack-destination ..', { cwd: folder, encoding: 'utf8' });
console.log(path.join(destination, JSON.parse(packed)[0].filename));
