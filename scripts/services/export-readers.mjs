// Programs that read exported files from S3. Their versions are in the files named here. pyspark is with the Kafka programs.
import path from 'node:path';
import { mavenLibraries } from './maven-libraries.mjs';
import { pythonEnvironment } from './python-environment.mjs';

const readers = path.resolve(import.meta.dirname, '../../test/integration/third-party/export-readers');

export const pyarrow = {
  name: 'pyarrow',
  consequence: 'exported files are not read with pyarrow',
  ...pythonEnvironment('pyarrow', path.join(readers, 'requirements.txt')),
};

export const sparkS3 = {
  name: 'hadoop-aws',
  consequence: 'exported files are not read with Spark',
  ...mavenLibraries('hadoop-aws', path.join(readers, 'pom.xml')),
};
