name: Weekly

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release-check:
    # Two jobs, because GitHub ends a job after six hours.
    strategy:
      fail-fast: false
      matrix:
        part: [--no-mutants, mutants]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # ci.yml has the reasons for the container and the first five steps.
    container:
      image: node:26-bookworm
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - name: Run CI, which installs the packages and programs
        run: bash .ci/run
      - if: ${{ !cancelled() }}
        run: npm run check:release -- --all ${{ matrix.part }}
