#!/usr/bin/env node
// npm links only files that exist at install time, so this one is committed; the program is
// compiled into dist/. A clone and the single package have the launcher nearby, also before npm ci.
void import('../../shared/start/program.js')
  .catch(() => import('@lockstep/shared/start/program.js'))
  .then(({ start }) => start(new URL('../dist/bundle/main.js', import.meta.url)));
