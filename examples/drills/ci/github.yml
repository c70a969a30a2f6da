# .github/workflows/drill.yml: keeps the reports, also after a failure, and attaches the certificate to the release of a tag.
# If another tool creates your releases, use `release upload` instead of `release create`.
# For queues or Redis, first install rabbitmq-server or redis-server.
name: Drill
on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]
permissions:
  contents: read
jobs:
  drill:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npx --no effectively-once drill ./orders.drill.ts --budget 900
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: drill-reports
          path: drill-reports/
  release:
    if: github.ref_type == 'tag'
    needs: drill
    runs-on: ubuntu-latest
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: drill-reports
          path: drill-reports/
      - run: gh release create "$GITHUB_REF_NAME" drill-reports/*.json --generate-notes
