/** How texts were read by earlier versions, for the runs that they began. */
import { readsAsIn, type Understanding } from '../common/understanding.ts';

/** Whether `<|endoftext|>` is read as its letters, not as the end of a text. */
export const spellsEndOfText = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.4.2');

/** Whether lines of JSON are passed over in a file called .json. */
export const missesLinesInJson = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.6.2');

/** Whether splits such as `main/train.jsonl` and `socratic/test.jsonl` are read as one text. */
export const missesSplitsBelow = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.6.2');

/** Whether a chat with the label false is learned, unless it is a prompt and a completion. */
export const learnsDislikedChats = (understood: Understanding | undefined): boolean => readsAsIn(understood, '0.7.0');
