# Releases each commit of @BRANCH@ with Konfidence. The cluster knows this job by its OpenID token, as the user
# @SUBJECT@.
# Set the variables KONFIDENCE_SERVER and KONFIDENCE_SERVER_CA to the address of the API server and its authority in PEM.
name: @NAME@
"on":
  push:
    branches: ["@BRANCH@"]
  pull_request:
    branches: ["@BRANCH@"]
permissions:
  contents: read
  id-token: write
  packages: write
jobs:
  impact:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    permissions: {contents: read}
    steps:
    - uses: actions/checkout@v4
      with: {fetch-depth: 0}
    - @COMMAND@
    - run: konfidence impact --base origin/@BRANCH@ --applied-by konfidence -o github@FOLDER@
  push:
    if: github.event_name == 'push'
    concurrency: @NAME@
    runs-on: ubuntu-latest
    steps:
    - uses: actions/checkout@v4
    - @COMMAND@
    # For a cloud's cluster and registry, `konfidence init --ci-login` writes the steps that log in there.
@LOGIN@
    # After you have built an image, add --image NAME=REF to the last line, and for a private authority --ca-file.
    - name: Release
      run: |
        printenv SERVER_CA >"$RUNNER_TEMP/ca.crt"
        konfidence ci kubeconfig --url "$SERVER" --ca-file "$RUNNER_TEMP/ca.crt" >"$RUNNER_TEMP/kubeconfig"
        konfidence push@FILE@ --wait --kubeconfig "$RUNNER_TEMP/kubeconfig"
      env:
        SERVER: ${{ vars.KONFIDENCE_SERVER }}
        SERVER_CA: ${{ vars.KONFIDENCE_SERVER_CA }}
