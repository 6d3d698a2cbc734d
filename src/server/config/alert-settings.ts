/** The settings of alerts. */
import { namedReceivers } from './named-receivers.js';
import { durationMs, file, httpHeaders, labelPairs, locations, text } from './setting-kinds.js';

const secretFile = (urls: string): ReturnType<typeof file> =>
  file({
    description: `File with the bearer token for ${urls}, or with the password where a URL names a user, as in https://USER@HOST. It is read for each request.`,
  });

export const alertSettings = {
  alerts: {
    receivers: namedReceivers(
      'Slack channels, Teams workflows, PagerDuty services and webhooks by name, which a rule chooses with its label receiver. Each has type, url or urlFile, and optionally secretFile, headers and body. A flag or a variable takes the map as JSON.',
    ),
    alertmanagerUrls: {
      ...locations({
        default: [],
        description:
          'Alertmanagers that get all alerts, such as http://alertmanager:9093. Name every instance, not a load balancer, and give every node the same list.',
      }),
      isSecret: true,
    },
    alertmanagerSecretFile: secretFile('alerts.alertmanagerUrls'),
    alertmanagerHeaders: httpHeaders(
      'Headers of each request to alerts.alertmanagerUrls, such as X-Scope-OrgID=shop for a tenant of Mimir.',
    ),
    webhookUrls: {
      ...locations({
        default: [],
        description:
          "Webhooks that get all alerts, in the format of Alertmanager's webhooks. Logs and status show only their hosts and ports.",
      }),
      isSecret: true,
    },
    webhookSecretFile: secretFile('alerts.webhookUrls'),
    webhookHeaders: httpHeaders('Headers of each request to alerts.webhookUrls.'),
    remoteWriteUrl: {
      ...text({
        default: '',
        lengthMax: 2048,
        description: 'Where the samples of recording rules go, such as http://prometheus:9090/api/v1/write.',
      }),
      isSecret: true,
    },
    remoteWriteSecretFile: secretFile('alerts.remoteWriteUrl'),
    remoteWriteHeaders: httpHeaders('Headers of each request to alerts.remoteWriteUrl.'),
    caFile: file({
      defaultText: 'the CAs that Node.js trusts',
      description:
        'PEM CA certificates for verifying Alertmanagers, webhooks and alerts.remoteWriteUrl, besides the CAs that Node.js trusts.',
    }),
    sendTimeoutMs: durationMs({
      default: 10_000,
      min: 100,
      max: 300_000,
      description: 'Time that an Alertmanager, a webhook or alerts.remoteWriteUrl has to answer.',
    }),
    externalUrl: text({
      default: '',
      lengthMax: 1024,
      defaultText: "the node's HTTP API",
      description:
        'URL at which people reach the HTTP API and its console, such as https://logs.example.com. The links of alerts begin with it, and templates have it as $externalURL.',
    }),
    externalLabels: labelPairs({
      default: {},
      description:
        'Labels added to every alert and sample that is sent without them, such as cluster=eu. Templates have them as $externalLabels.',
    }),
  },
} as const;
