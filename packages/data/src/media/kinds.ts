/**
 * The list of the kinds of media. To add one, write its folder beside this file, and name it here
 * and in `infer-media.ts`.
 */
import type { Medium } from './medium.ts';
import { music } from './music/music.ts';
import { sound } from './sound/sound.ts';
import { video } from './video/video.ts';

export const media: readonly Medium[] = [music, sound, video];
