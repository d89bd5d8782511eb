/** Numbers and times for people. */

export function formatCount(value: number | undefined): string {
  return value === undefined ? '' : Math.round(value).toLocaleString('en');
}

/** The title of a speed: 'Images per second'. */
export function perSecond(unit: string): string {
  return `${unit.slice(0, 1).toUpperCase()}${unit.slice(1)} per second`;
}

export function formatFigure(value: number | null | undefined): string {
  if (value === null || value === undefined) return '';
  const size = Math.abs(value);
  if (size >= 1000) return formatCount(value);
  return size >= 0.01 || size === 0 ? value.toFixed(size >= 100 ? 0 : 3) : value.toExponential(1);
}

const ticks = new Intl.NumberFormat('en', { maximumSignificantDigits: 6 });

/**
 * A number beside a curve: 0.0005 for a learning rate, of which three decimals would make 0.001.
 * One that the axis has no room for gets an exponent.
 */
export function formatTick(value: number | null): string {
  if (value === null) return '';
  const size = Math.abs(value);
  const fits = size < 1e6 && (size >= 1e-5 || size === 0);
  return fits ? ticks.format(value) : Number(value.toPrecision(3)).toExponential().replace('+', '');
}

export function formatMilliseconds(seconds: number | undefined): string {
  if (seconds === undefined) return '';
  const milliseconds = seconds * 1000;
  return `${milliseconds.toFixed(milliseconds < 10 ? 2 : 1)} ms`;
}

/** The time of day for people, with the date unless it is today. */
export function formatTime(iso: string): string {
  const time = new Date(iso);
  const isToday = time.toDateString() === new Date().toDateString();
  return isToday
    ? time.toLocaleTimeString('en-GB')
    : time.toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'medium' });
}
