/**
 * Grouped convolutions and their gradients. Images are [batch, ...sides, groups, channels], and a
 * filter is [...taps, groups, channels in, channels out]. An ordinary convolution has one group, and a
 * depthwise one a group for each channel.
 *
 * Each element is one chain of fused multiply-adds, in which the zeros of the padding take part.
 */
import { along, fold, type Node, repeated, view, type ViewAxis } from '../graph/node.ts';
import { reducers } from './reductions.ts';
import { fromReadingWindows, type Slide, windowsOf } from './windows.ts';

const axesOf = ({ shape }: Node): ViewAxis[] => shape.map((size, axis) => along(axis, size));
const ignoring = (...axes: readonly ViewAxis[]): ViewAxis[] =>
  axes.map(({ size }) => repeated(size));

/** The chain goes through the taps, and within each through the channels. */
export function convolve(x: Node, filter: Node, slides: readonly Slide[]): Node {
  const { padded, batch, positions, taps, channels } = windowsOf(x, slides);
  const [groups, inputs] = channels as [ViewAxis, ViewAxis];
  const filterTaps = axesOf(filter);
  const [filterGroups, filterInputs, outputs] = filterTaps.splice(-3);
  const factors = [
    view(padded, [batch, ...positions, groups, ...ignoring(outputs!), ...taps, inputs]),
    view(filter, [
      ...ignoring(batch, ...positions),
      filterGroups!,
      outputs!,
      ...filterTaps,
      filterInputs!,
    ]),
  ];
  return fold(reducers.dot, factors, slides.length + 1);
}

/** The chain goes through the samples, and within each through the positions of the window. */
export function filterGradient(x: Node, dy: Node, slides: readonly Slide[]): Node {
  const { padded, batch, positions, taps, channels } = windowsOf(x, slides);
  const pixels = axesOf(dy);
  const [groups, outputs] = pixels.splice(-2) as [ViewAxis, ViewAxis];
  const factors = [
    view(padded, [...taps, ...channels, ...ignoring(outputs), batch, ...positions]),
    view(dy, [...ignoring(...taps), groups, ...ignoring(channels[1]!), outputs, ...pixels]),
  ];
  return fold(reducers.dot, factors, 1 + slides.length);
}

/**
 * Also known as a transposed convolution. The chain goes through the taps that read a pixel, and
 * within each through the channels of `dy`.
 */
export function inputGradient(dy: Node, filter: Node, slides: readonly Slide[]): Node {
  const [groups, outputs] = axesOf(dy).slice(-2) as [ViewAxis, ViewAxis];
  const [filterGroups, inputs, filterOutputs] = axesOf(filter).slice(-3);
  const shape = [dy.shape[0]!, ...slides.map(({ size }) => size), groups.size, inputs!.size];
  return fromReadingWindows(shape, slides, (windows) => {
    const { batch, positions, taps, filterTaps, ofWindows, ofFilter } = windows;
    const factors = [
      ofWindows(dy, [batch, ...positions, groups, ...ignoring(inputs!), ...taps, outputs]),
      ofFilter(filter, [
        ...ignoring(batch, ...positions),
        filterGroups!,
        inputs!,
        ...filterTaps,
        filterOutputs!,
      ]),
    ];
    return fold(reducers.dot, factors, slides.length + 1);
  });
}
