/** The part of the page that predicts for a row of a table, from a form. It stays in the browser. */
import { type FormColumn, hintOf, readForm } from '@lockstep/data/inputs';
import { elementCount, type NumberSpec, type Recipe } from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import { answerOf } from '../../predict/predictor.ts';
import type { ExportedRun } from '../exported-run.ts';
import { byId, say } from './elements.ts';
import { likeliestClasses, showList } from './lists.ts';
import { withNetworks } from './model.ts';

type Column = FormColumn & { readonly spec: NumberSpec };

/** Sets up the form. Resolves with the backend's name, once the model is loaded. */
export async function showPredicting(
  recipe: Recipe,
  run: ExportedRun,
  { name, columns: byInput, separator }: NonNullable<ExportedRun['predicts']>,
): Promise<string> {
  const { target: field, output } = recipe.predict!;
  const target = recipe.data![field] as NumberSpec;
  const columns = Object.entries(byInput).map(([input, column]) => ({
    ...column,
    input,
    spec: recipe.data![input] as NumberSpec,
  }));
  const { backend, made: outputOf } = await withNetworks(recipe, run.networks, (networks) => {
    const outputOf = (values: readonly ArrayLike<number>[]): Float32Array =>
      tf.tidy(() => {
        const tensors = columns.map(({ input, spec }, at) => [
          input,
          tf.tensor(Array.from(values[at]!), [1, ...spec.shape], spec.dtype),
        ]);
        const found = tf.reshape(
          output({ tf, networks, ...Object.fromEntries(tensors) } as never),
          [1, target.classes ?? 1],
        );
        return (target.classes === undefined ? found : tf.softmax(found)).dataSync<'float32'>();
      });
    // A trial on zeros loads the networks that predict.
    outputOf(columns.map(({ spec }) => new Float32Array(elementCount(spec.shape))));
    return outputOf;
  });

  const fields = columns.map(addField);
  async function predict(): Promise<void> {
    const cells = fields.map(({ value }) => value);
    const { values, warnings, readings } = await readForm(columns, cells, separator);
    const numbers = outputOf(values);
    const { prediction } = answerOf(target, numbers);
    const isNumber = typeof prediction === 'number';
    byId('prediction').textContent =
      `${name}: ${isNumber ? Number(prediction.toPrecision(7)) : prediction}`;
    showList('probabilities', isNumber ? [] : likeliestClasses(numbers, target.names));
    showList('readings', readings);
    showList('notes', warnings);
  }
  // An answer never stands beside other values than its own.
  byId('row').addEventListener('input', clearResult);
  byId('row').addEventListener('submit', (event) => {
    event.preventDefault();
    clearResult();
    void predict()
      .catch((error: unknown) => showList('notes', [(error as Error).message]))
      .then(() => byId('result').scrollIntoView({ block: 'nearest' }));
  });
  say(`Fill in what you know, to predict ${name}. It stays in this browser.`);
  byId('predicting').hidden = false;
  return backend;
}

function clearResult(): void {
  for (const part of byId('result').children) part.replaceChildren();
}

function addField(column: Column, index: number): HTMLInputElement | HTMLSelectElement {
  const { name, type } = column.schema;
  const field = type === 'category' ? listFor(column) : textFieldFor(column);
  field.id = `column-${index + 1}`;
  field.required = column.spec.missing === undefined;
  const label = Object.assign(document.createElement('label'), {
    textContent: name,
    htmlFor: field.id,
  });
  const both = document.createElement('div');
  both.append(label, field);
  byId('fields').append(both);
  return field;
}

function listFor({ categories }: Column): HTMLSelectElement {
  const list = document.createElement('select');
  list.add(new Option('(not given)', ''));
  // Without a value of its own, an option would have its text with the spaces collapsed.
  for (const category of categories) list.add(new Option(category, category));
  return list;
}

/** Takes any text: a browser's fields for numbers and dates would read it by rules of their own. */
function textFieldFor(column: Column): HTMLInputElement {
  return Object.assign(document.createElement('input'), {
    placeholder: hintOf(column),
    autocomplete: 'off',
    spellcheck: false,
  });
}
