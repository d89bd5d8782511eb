#!/usr/bin/env node
// npm links only files that exist at install time, so this one is committed; the program is
// compiled into dist/.
import { existsSync } from 'node:fs';

const program = new URL('../dist/bundle/lockstep-native.js', import.meta.url);
const builder = new URL('../../../scripts/build.mjs', import.meta.url);
if (!existsSync(program) && existsSync(builder)) await import(builder.href); // a fresh checkout: build once
await import(program.href);
