/** `dev` and `cluster local` enable these listeners, so that senders can be tried without any setting. */

const settings = {
  'api-enabled': 'auto',
  'kafka-enabled': 'auto',
  'postgres-enabled': 'auto',
  'syslog-enabled': 'auto',
  'lumberjack-enabled': 'auto',
  'fluent-enabled': 'auto',
  'otlp-grpc': 'true',
  'elasticsearch-enabled': 'true',
  'hec-enabled': 'true',
};

/** @param isGiven returns whether the user has set a flag, which is named without its leading dashes */
export function trialListenerFlags(isGiven: (name: string) => boolean): string[] {
  return Object.entries(settings).flatMap(([name, value]) => (isGiven(name) ? [] : [`--${name}=${value}`]));
}

export function curlToTry(apiAddress: string): string {
  return `curl -d 'hello from curl' ${apiAddress}/v1/topics/hello/records`;
}
