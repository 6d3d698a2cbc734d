import { loadConfiguration } from '../../../../src/server/config/index.js';
import type { AlertNotification, Receiver } from '../../../../src/services/alerts/common/ports.js';
import { configuredReceivers } from '../../../../src/services/alerts/delivery/receivers.js';

export function noticeOf(changes: Partial<AlertNotification> = {}): AlertNotification {
  return {
    namespace: 'shop',
    group: 'web',
    rule: 'Panic',
    fingerprint: '00000000000000aa',
    labels: { alertname: 'Panic' },
    annotations: {},
    writtenAnnotations: {},
    state: 'firing',
    activeUnixMs: 500,
    firedUnixMs: 1000,
    resolvedUnixMs: 0,
    endsUnixMs: Date.now() + 3_600_000,
    value: 3,
    samples: [],
    link: '/#/explore?q=%7Btopic%3D%22web%22%7D',
    ...changes,
  };
}

export function receiversOf(...flags: string[]): Receiver[] {
  const surroundings = { externalUrl: 'https://logs.example.com', externalLabels: { cluster: 'eu' } };
  return configuredReceivers(loadConfiguration({ flags }).configuration.alerts, () => surroundings);
}
