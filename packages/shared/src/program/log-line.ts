/** Tells the user one sentence: what takes long, or what is odd. */
export type LogLine = (sentence: string, isWarning?: boolean) => void;
