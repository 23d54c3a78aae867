name: Set up Konfidence
description: Puts the command konfidence into the job's PATH, after verifying its checksum, and can judge a pull request
inputs:
  version:
    description: The release, such as v0.1.0, or latest. By default the version of this action.
    required: false
  base:
    description: With a branch such as origin/main, it runs `konfidence impact --base` on the checkout, and annotates the diff.
    required: false
  applied-by:
    description: Who applies the repository, such as argocd or flux.
    default: kubectl-prune
runs:
  using: composite
  steps:
    - shell: sh
      env:
        # It has a value only in `env`, and none for `uses: ./`.
        REPOSITORY: ${{ github.action_repository || github.repository }}
        VERSION: ${{ inputs.version }}
        BASE: ${{ inputs.base }}
        APPLIER: ${{ inputs.applied-by }}
      run: |
        # Not the action's ref, which may be a commit.
        own=$(sed -n 's/^version = "\(.*\)"$/\1/p' "$GITHUB_ACTION_PATH/Cargo.toml")
        directory=$RUNNER_TEMP/konfidence-bin
        PATH=$PATH:$directory sh "$GITHUB_ACTION_PATH/install.sh" \
          --repository "$REPOSITORY" --version "${VERSION:-$own}" --directory "$directory"
        echo "$directory" >>"$GITHUB_PATH"
        [ -z "$BASE" ] || "$directory/konfidence" impact --base "$BASE" --applied-by "$APPLIER" -o github
