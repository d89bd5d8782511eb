import { testPenalties } from './penalties.ts';

await testPenalties('tensorflow');
