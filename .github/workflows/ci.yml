# Each job calls a script that also runs in a clone. The tests need root on Debian, with namespaces, so they run in privileged containers.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  verify:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # For the programs that Debian lacks.
      - uses: mamba-org/setup-micromamba@v2
      - run: npm run verify
      # What it finds blocks nothing.
      - if: github.event_name == 'schedule'
        run: npm run soak -- --minutes 60
        continue-on-error: true

  package:
    needs: test
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    # The oldest system that the Debian package is for.
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get -y --no-install-recommends install dpkg-dev gpgv rpm
      - run: npm run package && npm run package:linux -- --runtime official
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: |
            build/systole_*.deb
            build/systole-*
          if-no-files-found: error
