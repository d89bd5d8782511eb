/** Chooses the chats that are held out, independently of the run's seed. */
import { permutation, streams } from '@lockstep/shared';
import type { ReadOptions } from '../common/data-request.ts';
import { decisionOnGroups, heldOutGroups, noGroups } from '../common/groups.ts';
import { hashOfContent, heldOutByContent } from '../common/private-reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import type { ChatsSpec } from '../specs/chats.ts';
import type { Chat } from './read-examples.ts';
import type { Sequence } from './sequences.ts';

/**
 * The test split, if it has no files of its own: this part of the chats, at most so many, and none
 * of very few.
 */
const defaultTestSplit = { part: 0.1, most: 500, from: 10 };

/** The value of `--group-by` for chats that are the same up to their first learned answer. */
export const byPrompt = 'prompt';

/** The field of the records that names their group, if one does. */
export function groupFieldOf(groupBy: string | undefined): string | undefined {
  return groupBy === byPrompt || groupBy === noGroups ? undefined : groupBy;
}

export type Grouping = Pick<ChatsSpec, 'groupBy' | 'hasFewPrompts'>;

export interface ChatSplits {
  readonly training: Chat[];
  readonly heldOut: Chat[];
  /** The share that a private run expects to hold out. */
  readonly share: number;
  readonly decisions: readonly Decision[];
}

/** Throws `data-invalid` if `--group-by` names no field, or finds too few groups. */
export function splitChats(
  chats: readonly Chat[],
  grouping: Grouping,
  { holdOut, isPrivate: isIndependent = false }: Pick<ReadOptions, 'holdOut' | 'isPrivate'>,
): ChatSplits {
  const { groupBy } = grouping;
  const share = holdOut ?? defaultTestSplit.part;
  const decision = describeGroups(chats, grouping, isIndependent);
  // In this order, a file that is sorted by its answers does not give rows of equal answers.
  const ordered = isIndependent
    ? chats
    : Array.from(permutation(0, streams.permutation, 0, chats.length), (index) => chats[index]!);
  const count = countToHoldOut(chats.length, holdOut);
  const isHeldOut =
    groupBy !== noGroups
      ? heldOutGroups(keysOf(ordered, groupBy), isIndependent ? share : count / chats.length, {
          isIndependent,
        })
      : isIndependent
        ? heldOutByContent(ordered.map(hashOf), share)
        : ordered.map((_, index) => index < count);
  if (isIndependent && groupBy !== noGroups && new Set(isHeldOut).size === 1)
    refuseData(
      `The samples with the same ${groupBy} are held out together, and all fall into one split: there are too few groups. Give --group-by none.`,
    );
  return {
    training: ordered.filter((_, index) => !isHeldOut[index]),
    heldOut: ordered.filter((_, index) => isHeldOut[index]),
    share,
    decisions: [decision],
  };
}

function countToHoldOut(chats: number, holdOut: number | undefined): number {
  const { part, most, from } = defaultTestSplit;
  if (holdOut !== undefined) return Math.min(chats - 1, Math.max(1, Math.round(holdOut * chats)));
  return chats < from ? 0 : Math.min(most, Math.round(part * chats));
}

/** Throws `data-invalid` if the chats have no groups, or a single one. */
function describeGroups(
  chats: readonly Chat[],
  { groupBy, hasFewPrompts }: Grouping,
  isIndependent: boolean,
): Decision {
  const noun = chats[0]!.sequences[0]!.rejected === undefined ? 'chats' : 'pairs';
  if (hasFewPrompts) {
    const summary = `The ${noun} have too few different prompts to hold some out, so held-out ${noun} share theirs with training.`;
    return {
      ...decisionOnGroups(noGroups, summary),
      isObvious: chats.length < defaultTestSplit.from,
    };
  }
  if (groupBy === noGroups) return decisionOnGroups(noGroups, 'Each sample is held out by itself.');
  if (groupBy !== byPrompt && chats.every(({ group }) => group === undefined))
    refuseData(
      `--group-by ${groupBy}: no record has a value in this field (see ${chats[0]!.location}). Give the name of a field, prompt, or none.`,
    );
  const together = `The ${noun} with the same ${groupBy} are a group, which is held out whole`;
  if (isIndependent) return decisionOnGroups(groupBy, `${together}.`);
  const { size } = new Set(keysOf(chats, groupBy));
  if (size === 1)
    refuseData(
      `--group-by ${groupBy}: all ${noun} are one group, so none can be held out. Give another field, or none.`,
    );
  return decisionOnGroups(groupBy, `${together}. There are ${size} groups.`);
}

/** Each key follows from its chat alone. Pieces of text, and chats without a group, stand alone. */
export function keysOf(chats: readonly Chat[], groupBy: string): string[] {
  return chats.map((chat) => {
    const { tokens, counts } = chat.sequences[0]!;
    const key =
      groupBy === byPrompt && chat.question !== undefined
        ? String(hashOfContent(tokens.subarray(0, counts.indexOf(1)).join()))
        : chat.group;
    return key ?? `alone ${hashOf(chat)}`;
  });
}

/**
 * Hashes all that tells samples apart: in a private run, those with one hash are numbered by their
 * order, which one more of them would shift.
 */
function hashOf({ sequences }: Chat): number {
  const contentOf = ({ tokens, counts, rejected }: Sequence): string =>
    `${tokens.join()} ${counts.join('')} ${rejected ? contentOf(rejected) : ''}`;
  return hashOfContent(sequences.map(contentOf).join(';'));
}
