/** The networks of a recipe as `--dry-run` shows them: a table of layers for each. Pure. */
import { counted, grouped } from '@lockstep/data/core';
import {
  type LayerSummary,
  type ModelSummary,
  printable,
  type Recipe,
  updatedNetworks,
} from '@lockstep/shared';
import { alignColumns } from './columns.ts';

/** A network with more layers gets a shorter table. */
const mostRows = 40;

/** `isComplete`: whether each layer gets a row, however many there are. */
export function formatNetworks(
  { phases, bases = {} }: Pick<Recipe, 'phases' | 'bases'>,
  networks: ModelSummary['layers'],
  isComplete: boolean,
): string {
  const updated = phases.flatMap(updatedNetworks);
  const parts = [
    ...Object.entries(networks).map(([name, layers]) => {
      const shown = updated.includes(name) ? layers : layers.map(freeze);
      const remark = updated.includes(name) ? '' : ', since no phase updates it';
      return [
        `Network '${name}': ${describeTotals(shown)}${remark}`,
        ...listLayers(shown, isComplete).map((line) => `  ${line}`),
      ].join('\n');
    }),
    ...Object.keys(bases).map(
      (name) => `Base '${name}': pretrained and frozen. A dry run does not load it.`,
    ),
  ];
  return printable(parts.join('\n\n'));
}

const sizeOf = ({ trainable, frozen }: LayerSummary): number => trainable + frozen;
const freeze = (layer: LayerSummary): LayerSummary => ({
  ...layer,
  trainable: 0,
  frozen: sizeOf(layer),
});

function describeTotals(layers: readonly LayerSummary[]): string {
  const all = layers.reduce((sum, layer) => sum + sizeOf(layer), 0);
  const frozen = layers.reduce((sum, layer) => sum + layer.frozen, 0);
  const share = frozen === 0 ? 'none' : frozen === all ? 'all' : frozen.toLocaleString('en');
  return `${counted(all, 'parameter')}, ${share} frozen`;
}

function listLayers(layers: readonly LayerSummary[], isComplete: boolean): string[] {
  if (isComplete || layers.length <= mostRows) return tableOf(layers.map((layer) => [layer]));
  const shown = layers.filter(
    (layer, index) => sizeOf(layer) > 0 || index === 0 || index === layers.length - 1,
  );
  return [
    ...tableOf(groupRepeats(shown)),
    `Repeated layers share a row, and those without parameters are left out. --log-level debug lists all ${layers.length}.`,
  ];
}

/** Groups the layers that differ only by the numbers in their names. */
function groupRepeats(layers: readonly LayerSummary[]): LayerSummary[][] {
  const keyOf = (layer: LayerSummary): string =>
    JSON.stringify({ ...layer, name: layer.name.replaceAll(/\d+/g, '0') });
  return [...grouped(layers, keyOf).values()];
}

function tableOf(groups: readonly (readonly LayerSummary[])[]): string[] {
  const rows = groups.map((group) => {
    const first = group[0]!;
    const { name, type, outputs, trainable, frozen } = first;
    const times = group.length === 1 ? '' : `${group.length} x `;
    return [
      group.length === 1 ? name : `${name} ... ${group.at(-1)!.name}`,
      type,
      outputs.map(formatShape).join(' '),
      sizeOf(first) === 0 ? '' : `${times}${sizeOf(first).toLocaleString('en')}`,
      frozen === 0 ? '' : trainable === 0 ? 'frozen' : `${frozen.toLocaleString('en')} frozen`,
    ];
  });
  return alignColumns([['LAYER', 'TYPE', 'OUTPUT', 'PARAMETERS', ''], ...rows], [3]);
}

/** `n` is the size of the batch, and `?` any other size that is left open. */
const formatShape = (shape: readonly (number | null)[]): string =>
  `[${shape.map((size, axis) => size ?? (axis === 0 ? 'n' : '?')).join(', ')}]`;
