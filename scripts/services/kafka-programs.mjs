// Kafka clients and stream engines. Their versions are in the files named here. kcat is with Debian's programs.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';
import { mavenLibraries } from './maven-libraries.mjs';
import { npmPackages } from './npm-packages.mjs';
import { pythonEnvironment } from './python-environment.mjs';

const drivers = path.resolve(import.meta.dirname, '../../test/integration/third-party/kafka');
const examples = path.resolve(import.meta.dirname, '../../examples');

const service = (name, installer, ...args) => ({
  name,
  consequence: `the Kafka listener is not tested with ${name}`,
  ...installer(name, ...args),
});

/** A program that `go COMMAND` builds from a package, in the module of a driver. */
function goProgram(name, driver, command, target) {
  const source = path.join(drivers, driver);
  const hash = createHash('sha256');
  for (const file of readdirSync(source).sort()) hash.update(readFileSync(path.join(source, file)));
  return cachedProgram(name, hash.digest('hex').slice(0, 12), (run, directory) => {
    const binary = path.join(directory, 'built');
    run('go', '-C', source, ...command, '-buildvcs=false', '-o', binary, target);
    return binary;
  });
}

export const confluentKafka = service(
  'confluent-kafka',
  pythonEnvironment,
  path.join(drivers, 'confluent-kafka/requirements.txt'),
);
export const javaClients = service('kafka-clients', mavenLibraries, path.join(drivers, 'java/pom.xml'));
export const franzGo = service('franz-go', goProgram, 'franz-go', ['build'], '.');
export const franzGoTests = service(
  'franz-go-tests',
  goProgram,
  'franz-go',
  ['test', '-c', '-vet=off'],
  'github.com/twmb/franz-go/pkg/kgo',
);
export const goClients = service('sarama-and-kafka-go', goProgram, 'go-clients', ['build'], '.');
export const kafkajs = service('KafkaJS', npmPackages, path.join(drivers, 'kafkajs'));
export const kafkaPython = service(
  'kafka-python',
  pythonEnvironment,
  path.join(drivers, 'kafka-python/requirements.txt'),
);
export const tools = service('kafka-tools', mavenLibraries, path.join(drivers, 'tools/pom.xml'));
export const connect = service('Kafka Connect', mavenLibraries, path.join(drivers, 'connect/pom.xml'));
export const debezium = service('Debezium', mavenLibraries, path.join(drivers, 'connect/debezium/pom.xml'));
export const flink = service('Flink', mavenLibraries, path.join(examples, 'flink/pom.xml'));
export const pyspark = service('pyspark', pythonEnvironment, path.join(examples, 'spark/requirements.txt'));
export const sparkConnector = service('spark-sql-kafka', mavenLibraries, path.join(drivers, 'spark/pom.xml'));
