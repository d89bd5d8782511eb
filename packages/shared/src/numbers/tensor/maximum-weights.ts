/**
 * Most elements of a network's weights, and of a phase's gradient. Both of Adam's moments have to
 * fit into the 4 GiB of one WebAssembly memory, and an array stays below 2^31 bytes.
 */
export const maximumWeights = 500_000_000;
