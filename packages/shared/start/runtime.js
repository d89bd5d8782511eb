// Tells whether Lockstep can run in this process. Node 12 must be able to parse this file and all
// that imports it, to say that it is too old: so they have no `?.`, `??` or top-level `await`.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { isSinglePackage, root } from './places.js';

/** Node opens the modules of a program all at once. */
const leastOpenFiles = 100;
const withoutReservations = '--disable-wasm-trap-handler';

/**
 * Returns why Lockstep cannot run here, with the remedy; undefined if it can.
 *
 * @returns {string | undefined}
 */
export function whyNotHere() {
  return whyNotRuntime(process.versions) || whyNotLinker() || whyNotOpenFiles() || whyNotMount();
}

/**
 * Follows `engines` in package.json, for which npm only warns.
 *
 * @public Tests import it by its URL.
 * @param {Record<string, string | undefined>} versions As `process.versions`.
 * @returns {string | undefined}
 */
export function whyNotRuntime({ node, bun, deno }) {
  const needs = 'Lockstep needs Node 20.19, 22.12 or newer';
  // Both report a version of Node, but cannot run ZeroMQ's addon.
  if (bun || deno) return `${needs}, and does not run in ${bun ? 'Bun' : 'Deno'}: use 'node'.`;
  const [major, minor] = node.split('.').map(Number);
  if (major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19))
    return undefined;
  return `${needs}, but this is Node ${node}: install a current one from https://nodejs.org.`;
}

/** Yarn's Plug'n'Play does not search dist/node_modules, where the single package has its parts. */
function whyNotLinker() {
  if (process.versions.pnp === undefined || !isSinglePackage) return undefined;
  // A script of Yarn's may also start a Lockstep that npm has installed elsewhere, which works.
  if (findFile('@lockstep/shared/package.json', join(root, 'dist/index.js'))) return undefined;
  return "Lockstep cannot run under Yarn's Plug'n'Play: put 'nodeLinker: node-modules' into .yarnrc.yml, and run 'yarn install'.";
}

function whyNotOpenFiles() {
  const limit = readLimit('open files');
  if (limit >= leastOpenFiles) return undefined;
  return `Lockstep needs at least ${leastOpenFiles} open files, but the limit is ${limit}: raise it with 'ulimit -n 1024'.`;
}

function whyNotMount() {
  const mounts = readKernelFile('/proc/self/mounts');
  const addon = mounts && findFile('zeromq', import.meta.url);
  if (!addon) return undefined;
  // A mount hides the earlier ones at and below its folder.
  const [, folder, , options = ''] =
    mounts
      .split('\n')
      .map((line) => line.split(' ').map(decodeMountField))
      .findLast(([, at]) => at !== undefined && addon.startsWith(join(at, '/'))) || [];
  if (!options.split(',').includes('noexec')) return undefined;
  return `Lockstep cannot load its native addons from ${folder}, which is mounted with noexec: install it on another file system.`;
}

/** The kernel writes a space in a path as `\040`. */
const decodeMountField = (field) =>
  field.replace(/\\(\d{3})/g, (_, octal) => String.fromCharCode(parseInt(octal, 8)));

/**
 * Node reserves 10 GB of addresses for each memory of WebAssembly. Under `ulimit -v`, this gives
 * the processes that start from now on a flag with which it does not. Returns whether this process
 * lacks that flag.
 *
 * @returns {boolean}
 */
export function fitAddressLimit() {
  const options = process.env.NODE_OPTIONS || '';
  if (readLimit('address space') === Infinity || options.includes(withoutReservations))
    return false;
  process.env.NODE_OPTIONS = `${options} ${withoutReservations}`.trim();
  return !process.execArgv.includes(withoutReservations);
}

/** Returns a limit of `ulimit`; Infinity if there is none, or if the system is not Linux. */
function readLimit(name) {
  const match = new RegExp(`^Max ${name} +(\\d+)`, 'm').exec(readKernelFile('/proc/self/limits'));
  return match === null ? Infinity : Number(match[1]);
}

function readKernelFile(path) {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function findFile(specifier, importer) {
  try {
    return createRequire(importer).resolve(specifier);
  } catch {
    return undefined;
  }
}
