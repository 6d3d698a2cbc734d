// What the Python example needs: a virtual environment with the packages of examples/python/requirements.txt, from PyPI.
import path from 'node:path';
import { pythonEnvironment } from './python-environment.mjs';

export const name = 'Python client';
export const consequence = 'no client in another language is tested';

const requirements = path.resolve(import.meta.dirname, '../../examples/python/requirements.txt');

export const { where, install } = pythonEnvironment(name, requirements);
