# Releases each commit of @BRANCH@ with Konfidence. The cluster knows this job as the user @SUBJECT@.
# Have that identity trust GitHub's tokens with the subject @TRUSTED@.
# Set the variables @VARIABLES@.
name: @NAME@
"on":
  push:
    branches: ["@BRANCH@"]
permissions:
  contents: read
  id-token: write
  packages: write
concurrency: @NAME@
jobs:
  push:
    runs-on: ubuntu-latest
    steps:
    - uses: actions/checkout@v4
    - @COMMAND@
@STEPS@
    # After you have built an image, add --image NAME=REF to the last line.
    - name: Release
      run: |
        konfidence push@FILE@ --wait
