# Publishes a tag such as v1.2.3 to npm's registry, once the tests pass. There is no token: each package names this workflow and
# the environment `npm` as its trusted publisher (CONTRIBUTING.md).
name: Publish

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  long:
    uses: ./.github/workflows/gate.yaml
    with:
      long: true

  publish:
    needs: [test, long]
    runs-on: ubuntu-latest
    environment: npm
    timeout-minutes: 20
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - name: The tag names the version of package.json
        run: test "$GITHUB_REF_NAME" = "v$(node --print 'require("./package.json").version')"
      - run: npm ci
      - name: npm trusts a workflow only with packages that name its repository
        run: |
          repository="git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          npm pkg set repository.type=git "repository.url=$repository" --workspaces --include-workspace-root
      - run: npm run build
      # npm refuses a version that it has, so a job that is repeated after a failure leaves those out.
      - name: Each package, then the one that holds them all
        run: |
          is_published() { [ -n "$(npm view "$(node --print "require('./$1/package.json').name")@${GITHUB_REF_NAME#v}" version 2> /dev/null)" ]; }
          for folder in $(node --print 'require("./package.json").workspaces.join(" ")'); do
            is_published "$folder" || npm publish --workspace "$folder"
          done
          is_published . || npm publish --ignore-scripts=false
