# Runs .ci/run with every suite: in the short form on each change, and in the long form when publish.yaml asks for it.
name: Gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      long:
        description: Run the suites as npm run test:long does
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.long && 360 || 90 }}
    # The gate needs root on Debian. Its tests create network namespaces, and check that orphaned processes are gone.
    container:
      image: node:20-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # The tests build the last release.
          fetch-depth: 0
      - run: git config --global --add safe.directory '*'
      - run: apt-get update && apt-get install --yes --no-install-recommends python3-pip python3-venv
      - run: .ci/run ${{ inputs.long && '--long' || '' }}
