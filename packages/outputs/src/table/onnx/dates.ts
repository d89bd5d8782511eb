/** `featuresOfDate` in an ONNX graph, which has no calendar. */
import type { NumberSpec } from '@lockstep/shared';
import type { Graph, Value } from '@lockstep/tensorflow';

const secondsPerDay = 86_400;
/**
 * The days from the first of March of the year 0, a Wednesday, to 1970. Counted from there, a leap
 * day ends its year.
 */
const daysTo1970 = 719_468;
const daysPer400Years = 146_097;
const daysPer4Years = 1461;

/**
 * From seconds since 1970, [n], to the features of these dates, [n, 5]. The first is moved to the
 * only day or hour of training, as `standardized` does it.
 */
export function dateFeaturesIn(
  graph: Graph,
  input: Value,
  unvaried: NumberSpec['unvaried'] = {},
): Value {
  const whole = (operator: string) => (x: Value, y: Value | number) => graph.op(operator, [x, y]);
  const plus = whole('Add');
  const times = whole('Mul');
  const quotient = whole('Div');
  const remainder = whole('Mod');
  const float = (x: Value): Value => graph.cast(x, 'float32');

  const seconds = plus(graph.cast(input, 'int64'), daysTo1970 * secondsPerDay);
  const days = quotient(seconds, secondsPerDay);
  const ofDay = remainder(seconds, secondsPerDay);
  // In quarters of days, centuries and years have one length each (Neri & Schneider 2022,
  // arXiv:2102.06959).
  const dayWithin = (day: Value, quarters: number): Value =>
    quotient(remainder(plus(times(day, 4), 3), quarters), 4);
  const dayOfYear = dayWithin(dayWithin(days, daysPer400Years), daysPer4Years);
  // From March on, five months have 153 days.
  const fifths = plus(times(dayOfYear, 5), 2);
  const hour = quotient(float(quotient(ofDay, 60)), 60);
  const ownDay = float(plus(days, -daysTo1970));
  const own = plus(
    ownDay,
    unvaried.hour === undefined ? quotient(float(ofDay), secondsPerDay) : unvaried.hour / 24,
  );
  const features = [
    unvaried.day === undefined
      ? own
      : graph.op('Where', [
          graph.op('Equal', [ownDay, unvaried.day]),
          own,
          plus(quotient(hour, 24), unvaried.day),
        ]),
    float(plus(remainder(plus(quotient(fifths, 153), 2), 12), 1)),
    float(plus(quotient(remainder(fifths, 153), 5), 1)),
    float(remainder(plus(days, 2), 7)),
    hour,
  ];
  return graph.op(
    'Concat',
    features.map((each) => graph.reshape(each, [-1, 1])),
    { axis: 1 },
  );
}
