import { testPenalties } from './penalties.ts';

await testPenalties('wasm');
