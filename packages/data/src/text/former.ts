/** How texts were read by earlier versions, for the runs that they began. */
import { readsAsIn, type Understanding } from '../common/understanding.ts';

/** Whether `<|endoftext|>` is read as its letters, not as the end of a text. */
export const spellsEndOfText = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.4.2');
