name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: Types, lint and format
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run check

  test:
    name: Node ${{ matrix.node }} on ${{ matrix.os }}
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: [22, 24, 26]
        include:
          - { os: ubuntu-latest, node: 20 }
          - { os: ubuntu-24.04-arm, node: 26 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      # Naming the quick suites includes the tests of side features.
      - run: npm test -- packages test/repository test/simulation test/smoke
      - name: The reference hashes of Linux on x64, kills and a resume, and an install of the package
        if: ${{ !cancelled() }}
        run: node scripts/test.mjs test/compatibility/reference-runs.test.ts test/systems/life.test.ts test/lifecycle/other-workers.test.ts test/installation/one-package.test.ts
      - name: TensorFlow is installed with Node alone, trains, resumes and samples
        if: ${{ !cancelled() }}
        run: node scripts/test.mjs --long test/systems/tensorflow.test.ts
      - name: The package of all can be made
        if: ${{ !cancelled() }}
        run: npm pack --ignore-scripts=false --dry-run

  rules:
    name: Rules and alerts on the Prometheus of deploy/compose
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - working-directory: deploy/prometheus
        run: |
          image=$(yq '.services.prometheus.image' ../compose/monitoring.yaml)
          docker run --rm --volume "$PWD:/rules:ro" --workdir /rules --entrypoint promtool "$image" test rules tests/*.yaml
