/** Finds the private runs whose epsilon does not hold. */
import { fieldsOf, type Stored } from './settings.ts';

/**
 * 0.7.0 to 0.7.2 held out samples in a way by which one more sample moved many others between the
 * splits. No later step undoes that, so such a run is marked for good. `about` is the run's own,
 * before its data is migrated.
 */
export function withPrivacyVerdict(about: Stored, { holdOut }: Stored): Stored {
  const { privacyKey, data } = about;
  if (privacyKey === undefined) return about;
  const { format, spec, decisions } = fieldsOf(data);
  // A later format has passed this function already.
  if (format !== undefined && format !== 2) return about;
  const topics = Array.isArray(decisions) ? decisions.map((each) => fieldsOf(each)['topic']) : [];
  const { isIndependent = topics.includes('independent samples'), reader } = fieldsOf(spec);
  // Chats are held out without being asked for.
  const hasChats = topics.includes('chats') || fieldsOf(reader)['kind'] === 'chats';
  const holdsOut = holdOut === undefined ? hasChats : holdOut !== 0;
  return isIndependent === true || !holdsOut ? about : { ...about, hasNoEpsilon: true };
}
