/** The MIME types of the files that pages play, by their endings. */
export const playableTypes = { wav: 'audio/wav', gif: 'image/gif' } as const;

export type PlayableEnding = keyof typeof playableTypes;
