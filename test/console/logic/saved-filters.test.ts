import { expect, test } from 'vitest';
import { linkedFilter, savedFilter } from '../../../console/src/dashboards/filters.js';
import { parseFilter } from '../../../console/src/explore/logql.js';

test.each([
  ['status=502', 'field.status=502'],
  ['level!=info', 'detected_level!=info'],
  ['topic=web', 'topic=web'],
])('%s in a file is the filter %s', (saved, linked) => expect(linkedFilter(saved)).toBe(linked));

test.each(['host=a', 'level=30', 'field.level!=30', 'label=label.a'])('the filter %s is saved as it is', (linked) => {
  expect(linkedFilter(savedFilter(parseFilter(linked)!))).toBe(linked);
});
