// PostgreSQL drivers. Their versions are in the files named here. psql is with Debian's programs.
import path from 'node:path';
import { mavenLibraries } from './maven-libraries.mjs';
import { npmPackages } from './npm-packages.mjs';
import { pythonEnvironment } from './python-environment.mjs';

const drivers = path.resolve(import.meta.dirname, '../../test/integration/third-party/postgres');

const service = (name, installer, file) => ({
  name,
  consequence: `the PostgreSQL listener is not tested with ${name}`,
  ...installer(name, path.join(drivers, file)),
});

export const psycopg = service('psycopg, asyncpg and SQLAlchemy', pythonEnvironment, 'requirements.txt');
export const postgresJs = service('postgres.js', npmPackages, '../testdata/postgres-js');
export const jdbc = service('the JDBC driver', mavenLibraries, 'pom.xml');
