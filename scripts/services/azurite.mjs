// Microsoft's emulator of Azure Storage. 3.35.0 is its last release for Node.js 20.
import path from 'node:path';
import { npmPackages } from './npm-packages.mjs';

export const name = 'Azurite';
export const consequence = 'Azure Blob Storage is tested only with scripted answers';

const source = path.resolve(import.meta.dirname, '../../test/integration/third-party/testdata/azurite');

export const { where, install } = npmPackages(name, source);
