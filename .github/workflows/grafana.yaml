# The dashboards in a real Grafana, which needs Docker. The screenshots are an artifact of the run, also if a panel fails.
name: Grafana

on:
  push:
    branches: [main]
  pull_request:
    paths: ['deploy/**', 'test/monitoring/**', 'packages/*/src/**/metrics/**', '.github/workflows/grafana.yaml']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  dashboards:
    runs-on: ubuntu-latest
    timeout-minutes: 25
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - run: npm ci && npm run build
      - run: docker compose -f deploy/compose/monitoring.yaml up --wait
      - name: The default password opens nothing
        run: |
          status() { curl --silent --output /dev/null --write-out '%{http_code}' "$@"; }
          [[ $(status --user admin:admin http://127.0.0.1:3000/api/admin/settings) == 4* ]]
          [[ $(status --json '{"user":"admin","password":"admin"}' http://127.0.0.1:3000/login) == 4* ]]
      - name: Every panel shows the run
        run: node --conditions=source --import tsx --test test/monitoring/grafana.ts
        env:
          LOCKSTEP_CHROMIUM: /usr/bin/google-chrome
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v5
        with:
          name: dashboards
          path: runs/grafana
      - if: ${{ failure() }}
        run: docker compose -f deploy/compose/monitoring.yaml logs
