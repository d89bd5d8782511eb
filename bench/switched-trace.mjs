/**
 * `node --import` of this file lets SIGURG switch the trace of a coordinator on and off, beginning
 * with on: off, it hears nothing. So one run can be measured with and without it, and no option is
 * needed that nobody else wants.
 */
import { register } from 'node:module';

const switched = `
function createTrace(options) {
  const trace = createUnswitchedTrace(options);
  let isOn = true;
  process.on('SIGURG', () => (isOn = !isOn));
  return {
    get isShowing() {
      return isOn && trace.isShowing;
    },
    event: (event, atMs) => isOn && trace.event(event, atMs),
    sending: (atMs) => isOn && trace.sending(atMs),
    wants: (effect) => isOn && trace.wants(effect),
    effect: (effect, startMs, endMs) => isOn && trace.effect(effect, startMs, endMs),
    close: trace.close,
  };
}
`;
const hooks = `export async function load(url, context, next) {
  const loaded = await next(url, context);
  const name = 'function createTrace(';
  if (!url.includes('/coordinator/dist/') || !String(loaded.source).includes(name)) return loaded;
  return { ...loaded, source: String(loaded.source).replace(name, 'function createUnswitchedTrace(') + ${JSON.stringify(switched)} };
}`;
register(`data:text/javascript,${encodeURIComponent(hooks)}`);
