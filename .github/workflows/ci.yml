name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        part: [rest, 1/3, 2/3, 3/3]
    runs-on: ubuntu-24.04
    # .ci/run ends its steps after 80 minutes.
    timeout-minutes: 90
    container:
      # Debian 12 with Node.js 26 and npm 11, as root.
      image: node:26-bookworm
      # Tests kill processes, and an init must reap the orphans. PostgreSQL needs more shared memory than Docker's 64 MB.
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      # .ci/run needs it for the servers that Debian lacks.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # For the Kafka server. Debian's Java and Maven are too old.
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - run: bash .ci/run ${{ matrix.part }}
