# .gitlab-ci.yml: keeps the reports, also after a failure, and attaches the certificate to the release of a tag.
# PostgreSQL refuses to run as root, so the drill creates and uses the user postgres. That user must read node_modules,
# so the project cannot be below /root. The PostgreSQL from npm does not run on Alpine, nor after `npm ci --ignore-scripts`.
drill:
  stage: test
  image: node:26
  timeout: 20 minutes
  script:
    - npm ci
    - npx --no effectively-once drill ./orders.drill.ts --budget 900
  artifacts:
    when: always
    paths:
      - drill-reports/
    reports:
      junit: drill-reports/*.xml

release:
  stage: deploy
  image:
    name: gitlab/glab
    entrypoint: [""]
  needs: [drill]
  rules:
    - if: $CI_COMMIT_TAG
  variables:
    GLAB_ENABLE_CI_AUTOLOGIN: "true"
  script:
    - glab release create "$CI_COMMIT_TAG" drill-reports/*.json --use-package-registry
