/** The guesses about tables that can be switched off. New runs make all of them. */
export const currentTableRules = {
  /** A file such as banknotes.txt may be a table, also without names or tabs. */
  findsTablesInText: true,
  /** Spaces may separate columns, also if a tab stands before the last. */
  findsSpaces: true,
  /** Years or numbers may be the names of columns, and units may stand below the names. */
  findsNumberedNames: true,
  /** A row of units may have a dash among them. */
  findsSparseUnits: true,
  /** A first row whose words come again in the rows below is data. */
  findsRepeatedWords: true,
  /** In a table of texts, a row with a line break in quotes stays whole. */
  keepsRowsWhole: true,
  /** The first row of a table of texts may be longer than 256 KiB. */
  findsLongRows: true,
  /** A table with names holds pixels only if the names say so. */
  checksPixelNames: true,
  /** The label in a table of pixels without names may be its last column. */
  findsLastLabel: true,
  /** Names give the order of pixels and their label, and pixels may be written as 2.55e+02. */
  readsPixelNames: true,
  /** Few numbers with a unit are numbers, and no categories. */
  stripsUnits: true,
  /** Codes such as 042 and 0042 are categories, and a generated table may have keys. */
  findsCodes: true,
  /** A last row with the totals of the others is left out. */
  dropsTotals: true,
  /** Of rows that a date orders, the latest are held out. */
  holdsOutLatest: true,
};

export type TableRules = Readonly<typeof currentTableRules>;
