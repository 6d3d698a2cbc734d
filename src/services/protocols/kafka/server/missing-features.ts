/** The requests of the features that Logboom lacks. */
import { ErrorCode } from '../wire/error-codes.js';
import { missingFeatures, type MissingFeature } from '../wire/fault-log.js';
import { handler, type Handler, type KafkaParts } from '../wire/handler.js';
import { shareGroupHeartbeat } from './messages.js';

const transactionKeys = [24, 25, 26, 27, 28, 61, 65, 66];
const shareGroupKeys = [77, 78, 79, 83, 84, 85, 86, 87, 90, 91, 92];

/** These requests are not advertised, so only a client that does not ask for the versions sends them. */
export function missingFeatureOf(apiKey: number): MissingFeature | undefined {
  if (transactionKeys.includes(apiKey)) return 'transactions';
  return shareGroupKeys.includes(apiKey) ? 'shareGroups' : undefined;
}

/**
 * A share consumer would send nothing if its first request were not advertised, and the node could not tell of it. A Kafka broker
 * whose share groups are off answers with the same code.
 */
export function shareGroupHandler({ faults }: KafkaParts): Handler {
  return handler(shareGroupHeartbeat, (_, call) => {
    faults.noteMissing('shareGroups', call);
    return { errorCode: ErrorCode.unsupportedVersion, errorMessage: missingFeatures.shareGroups };
  });
}
