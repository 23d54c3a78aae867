# Releases each commit of @BRANCH@ with Konfidence. The cluster knows this job as the user @SUBJECT@.
# Have that identity trust GitHub's tokens with the subject @TRUSTED@.
# Set the variables @VARIABLES@.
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
@STEPS@
    # After you have built an image, add --image NAME=REF to the last line.
    - name: Release
      run: |
        konfidence push@FILE@ --wait
