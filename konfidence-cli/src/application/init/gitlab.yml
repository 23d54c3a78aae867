# Releases each commit of @BRANCH@ with Konfidence. Add `include: @NAME@.gitlab-ci.yml` to .gitlab-ci.yml. The cluster knows
# this job by its OpenID token, as the user @SUBJECT@.
# Set the variables KONFIDENCE_SERVER and KONFIDENCE_SERVER_CA to the address of the API server and its authority in PEM.
@NAME@:
  stage: deploy
  image: alpine:3
  rules:
  - if: $CI_COMMIT_BRANCH == "@BRANCH@"
  environment: @NAME@
  resource_group: @NAME@
  id_tokens:
    KONFIDENCE_ID_TOKEN: {aud: konfidence}
  before_script:
  - apk add --no-cache curl git helm kustomize
  - @COMMAND@
  # For another registry than GitLab's own, set REGISTRY_USER and REGISTRY_PASSWORD.
  - |
    login=$(printf '%s:%s' "${REGISTRY_USER:-$CI_REGISTRY_USER}" "${REGISTRY_PASSWORD:-$CI_REGISTRY_PASSWORD}" | base64 | tr -d '\n')
    mkdir -p ~/.docker && printf '{"auths": {"@HOST@": {"auth": "%s"}}}' "$login" >~/.docker/config.json
  # After you have built an image, add --image NAME=REF to the last line, and for a private authority --ca-file.
  script:
  # The jobs of a resource group run one at a time, but in any order, so that of an older commit has to stand back.
  - |
    newest=$(git ls-remote --exit-code "$CI_REPOSITORY_URL" "refs/heads/$CI_COMMIT_BRANCH") || exit 1
    if [ "${newest%%[!0-9a-f]*}" != "$CI_COMMIT_SHA" ]; then
      echo "Nothing is released, because $CI_COMMIT_BRANCH has a newer commit."
      exit 0
    fi
  - printenv KONFIDENCE_SERVER_CA >~/ca.crt
  - konfidence ci kubeconfig --url "$KONFIDENCE_SERVER" --ca-file ~/ca.crt >~/kubeconfig
  - konfidence push@FILE@ --wait --kubeconfig ~/kubeconfig

@NAME@-impact:
  stage: deploy
  image: alpine:3
  rules:
  - if: $CI_COMMIT_BRANCH && $CI_COMMIT_BRANCH != "@BRANCH@"
  variables: {GIT_DEPTH: "0"}
  script:
  - apk add --no-cache curl git helm kustomize
  - @COMMAND@
  - git fetch origin +@BRANCH@:refs/remotes/origin/@BRANCH@
  - konfidence impact --base origin/@BRANCH@ --applied-by konfidence@FOLDER@
