/**
 * For each format of dates, the seconds to which it rounds, and the part of 2021-04-13 15:30:59
 * that it writes.
 */
export const dateFormats = {
  day: [60, 0, 10],
  hour: [3600, 0, 16],
  minute: [60, 0, 16],
  time: [60, 11, 16],
  seconds: [1, 11, 19],
} as const;
