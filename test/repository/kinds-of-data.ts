/** The kinds of data that the main job does not need, by paths below `packages/`. */
export interface KindOfData {
  readonly folders: readonly string[];
  /** The other source files that import from these folders. These lists may only shrink. */
  readonly importers: readonly string[];
}

export const kindsOfData: Readonly<Record<string, KindOfData>> = {
  tables: {
    folders: [
      'data/src/tables/',
      'outputs/src/table/',
      'models/src/families/tabular/',
      'coordinator/src/planning/tables/',
    ],
    importers: [
      'coordinator/src/planning/stages/describe-data.ts',
      'coordinator/src/planning/training-split.ts',
      'data/src/inputs/input-origin.ts',
      'data/src/inputs/sample-source.ts',
      'data/src/loading/readers.ts',
      'data/src/published-data.ts',
      'models/src/families/index.ts',
      'outputs/src/export/exported-table.ts',
      'outputs/src/kinds.ts',
    ],
  },
  chats: {
    folders: ['data/src/chats/', 'outputs/src/chat/'],
    importers: [
      'coordinator/src/planning/token-rows.ts',
      'data/src/loading/readers.ts',
      'outputs/src/export/language-model.ts',
      'outputs/src/text/preview.ts',
      'outputs/src/text/sample.ts',
    ],
  },
  pairs: {
    folders: ['data/src/pairs/', 'outputs/src/translation/', 'models/src/families/translation/'],
    importers: [
      'data/src/loading/readers.ts',
      'data/src/plan-data.ts',
      'models/src/families/index.ts',
      'outputs/src/kinds.ts',
    ],
  },
  music: {
    folders: ['data/src/media/music/', 'outputs/src/music/', 'models/src/families/music/'],
    importers: [
      'data/src/media/infer-media.ts',
      'data/src/media/kinds.ts',
      'models/src/families/index.ts',
      'outputs/src/media-outputs.ts',
    ],
  },
};
