/** The files of a split of texts or chats. */
export interface TextFiles {
  readonly source: string;
  readonly paths: readonly string[];
  /**
   * Whether the test split has files of its own. Otherwise it is a part of the text in these files.
   */
  readonly isOfSplit: boolean;
  readonly notes: readonly string[];
}
