// Installs what tests need beside the project's own: an S3-compatible store, Python packages for the example client, grpcurl,
// promtool, a container engine, tools for faults of networks and disks. All but Debian's packages goes into a cache directory
// outside of the checkout; what is already done is not done again. A machine that cannot have one goes without, and is told why.
//
//   node scripts/ci-services.mjs [SERVICE...]              installs these, or all; exit code 0 also when one was left out
//   node scripts/ci-services.mjs --required [SERVICE...]   exit code 1 when one was left out
//   node scripts/ci-services.mjs --where SERVICE           prints where it is, or nothing when there is none
//
//   SERVICE         a key of `services` below; .ci/services lists those that `npm run test:all` uses
//   LOGBOOM_CACHE   the cache directory instead of ~/.cache/logboom
import * as azurite from './services/azurite.mjs';
import * as chromium from './services/chromium.mjs';
import { actionlint, grpcurl } from './services/conda-programs.mjs';
import * as containerEngine from './services/container-engine.mjs';
import {
  alertmanager,
  journal,
  jq,
  kcat,
  nginx,
  postgresServer,
  psql,
  rsyslog,
  syslogNg,
  tinyproxy,
} from './services/debian-daemons.mjs';
import * as exportReaders from './services/export-readers.mjs';
import * as faultTools from './services/fault-tools.mjs';
import * as goExample from './services/go-example.mjs';
import * as goLumber from './services/go-lumber.mjs';
import { prometheus, promtool } from './services/promtool.mjs';
import * as kafka from './services/kafka-programs.mjs';
import { keycloak } from './services/keycloak.mjs';
import * as kubernetes from './services/kubernetes.mjs';
import * as logrotate from './services/logrotate.mjs';
import { nodeVersions } from './services/node-versions.mjs';
import * as npmSenders from './services/npm-senders.mjs';
import * as otelCollector from './services/otel-collector.mjs';
import * as postgres from './services/postgres-clients.mjs';
import * as pythonSenders from './services/python-senders.mjs';
import * as pythonClient from './services/python-client.mjs';
import * as ripgrep from './services/ripgrep.mjs';
import * as s3Server from './services/s3-server.mjs';
import * as victoriaLogs from './services/victoria-logs.mjs';

const services = new Map([
  ['victoria-logs', victoriaLogs],
  ['s3', s3Server],
  ['azurite', azurite],
  ['python', pythonClient],
  ['jssenders', npmSenders],
  ['pysenders', pythonSenders],
  ['otelcol', otelCollector],
  ['grpcurl', grpcurl],
  ['promtool', promtool],
  ['prometheus', prometheus],
  ['alertmanager', alertmanager],
  ['logrotate', logrotate],
  ['ripgrep', ripgrep],
  ['rsyslog', rsyslog],
  ['syslogng', syslogNg],
  ['nginx', nginx],
  ['tinyproxy', tinyproxy],
  ['journal', journal],
  ['lumber', goLumber],
  ['goexample', goExample],
  ['jq', jq],
  ['kcat', kcat],
  ['confluent', kafka.confluentKafka],
  ['kafkajava', kafka.javaClients],
  ['franzgo', kafka.franzGo],
  ['franztests', kafka.franzGoTests],
  ['kafkago', kafka.goClients],
  ['kafkajs', kafka.kafkajs],
  ['kafkapython', kafka.kafkaPython],
  ['kafkatools', kafka.tools],
  ['kafkaconnect', kafka.connect],
  ['debezium', kafka.debezium],
  ['flink', kafka.flink],
  ['pyspark', kafka.pyspark],
  ['sparkkafka', kafka.sparkConnector],
  ['pyarrow', exportReaders.pyarrow],
  ['sparks3', exportReaders.sparkS3],
  ['psql', psql],
  ['postgresql', postgresServer],
  ['psycopg', postgres.psycopg],
  ['postgresjs', postgres.postgresJs],
  ['jdbc', postgres.jdbc],
  ['keycloak', keycloak],
  ['helm', kubernetes.helm],
  ['apiserver', kubernetes.apiServer],
  ['kubenode', kubernetes.node],
  ['chromium', chromium],
  ['containers', containerEngine],
  ['faults', faultTools],
  ['actionlint', actionlint],
  ...nodeVersions,
]);

const args = process.argv.slice(2);
const mode = ['--where', '--required'].includes(args[0]) ? args.shift() : undefined;
if (!args.every((key) => services.has(key)) || (mode === '--where' && args.length !== 1)) {
  const service = [...services.keys()].join('|');
  console.error(`usage: node scripts/ci-services.mjs [--required] [${service} ...], or --where ${service}`);
  process.exitCode = 2;
} else if (mode === '--where') {
  const place = services.get(args[0]).where();
  if (place !== undefined) console.log(place);
} else {
  for (const key of args.length > 0 ? args : services.keys()) {
    const { name, consequence, install } = services.get(key);
    const problem = install();
    if (problem === undefined) continue;
    console.log(`${name}: LEFT OUT, so that ${consequence}: ${problem}.`);
    if (mode === '--required') process.exitCode = 1;
  }
}
