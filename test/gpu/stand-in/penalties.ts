/** Started on the stand-in by penalties.test.ts. */
import { testPenalties } from '../../numerics/penalties.ts';

await testPenalties('cuda');
