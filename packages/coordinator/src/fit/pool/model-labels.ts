/** Tells the models of a pool apart in its reports: `fit`, `fit_2`, ... in the order of first use. */
import type { TrainingFact } from '../../training/observers.ts';

/** Further models share one label, since each label adds time series. */
const maximumLabels = 8;

export class ModelLabels {
  private readonly numbers = new WeakMap<object, number>();
  private count = 0;

  /** Returns a fact with the suffix of this model behind the names in it. */
  label(fact: TrainingFact, model: object): TrainingFact {
    if (!this.numbers.has(model)) this.numbers.set(model, (this.count += 1));
    const number = this.numbers.get(model)!;
    if (number === 1) return fact;
    const rename = (name: string): string => `${name}_${number > maximumLabels ? 'other' : number}`;
    if (fact.do === 'complete-evaluation')
      return { ...fact, line: { ...fact.line, evaluation: rename(fact.line.evaluation) } };
    if (fact.do !== 'apply-round') return fact;
    const { phase, networks, metrics } = fact.round;
    const renamed = {
      phase: rename(phase),
      networks: networks.map((network) => ({ ...network, name: rename(network.name) })),
      metrics: Object.fromEntries(
        Object.entries(metrics).map(([name, value]) => [rename(name), value]),
      ),
    };
    return { ...fact, round: { ...fact.round, ...renamed } };
  }
}
