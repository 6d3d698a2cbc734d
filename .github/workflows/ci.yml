name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Each phase of .ci/run has a machine to itself.
  gate:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        phase: [check, simulator, test, 'test:all']
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    # The tests use Debian 12's packages, mount file systems, and keep most of their files in memory.
    container:
      image: node:20-bookworm
      options: --privileged --init --volume /tmp --tmpfs /dev/shm:exec,size=8g
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build the releases from the history.
          fetch-depth: 0
      - uses: ./.github/actions/toolchains
      - run: .ci/run ${{ matrix.phase }}

  # This also runs every night, because advisories appear without a change here.
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: node scripts/setup.mjs
      - uses: ./.github/actions/audit

  soak-parts:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: |
          node --input-type=module >>"$GITHUB_OUTPUT" <<'END'
          import { parts } from './scripts/soak-parts.mjs';
          console.log(`names=${JSON.stringify(Object.keys(parts))}`);
          END

  # Each part has a machine to itself, because parts that share a few cores starve each other's elections.
  soak:
    needs: soak-parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.soak-parts.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: node:20-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchains
      - run: apt-get install -y -qq --no-install-recommends openjdk-17-jdk-headless maven
      - run: npm run soak -- ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v5
        with:
          name: soak-${{ matrix.part }}
          path: artifacts/
