// Keycloak's distribution. Its place is a directory with one archive, which the test unpacks.
import path from 'node:path';
import { mavenLibraries } from './maven-libraries.mjs';

export const keycloak = {
  name: 'Keycloak',
  consequence: 'sign-in is not tested with Keycloak',
  ...mavenLibraries('Keycloak', path.resolve(import.meta.dirname, '../../test/console/testdata/keycloak/pom.xml')),
};
