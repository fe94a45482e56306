version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /test/libraries] # the second depends on the first, so they must be updated together
    schedule: { interval: weekly }
    groups:
      modules: { patterns: ["*"] }
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/servers]
    schedule: { interval: monthly }
  - package-ecosystem: docker
    directory: /
    schedule: { interval: monthly }
