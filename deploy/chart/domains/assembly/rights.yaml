rights:
  publish: {verb: patch, resource: vectortemplates/status}

# They repeat those of promotion, so that they also exist in a release without it.
roles:
  viewer:
  - {resources: [vectortemplates], verbs: [get, list, watch]}
  - {resources: [vectortemplates/status], verbs: [get]}
  editor:
  - {resources: [vectortemplates], verbs: [create, update, patch]}
  admin:
  - {resources: [vectortemplates], verbs: [delete]}
  - {resources: [vectortemplates/status], verbs: [patch]}

policies:
  assembly:
    resources: [vectortemplates]
    operations: [CREATE, UPDATE]
    rules:
    - expression: >-
        !('konfidence.cloud/mode' in variables.changedAnnotations)
        || variables.new.metadata.?annotations[?'konfidence.cloud/mode'].orValue('external') in ['assemble', 'external']
      message: the annotation konfidence.cloud/mode must be assemble or external
    # The mode decides who writes status.latestVector, and flows promote that vector, often without an approval.
    - action: changing the annotation konfidence.cloud/mode
      needs: publish
      when: "request.operation == 'UPDATE' && 'konfidence.cloud/mode' in variables.changedAnnotations"
    # A forged record would make the controller trust a vector without verifying it (A20).
    - reserved: the record of a template (its annotation konfidence.cloud/assembly)
      when: >-
        'konfidence.cloud/assembly' in variables.changedAnnotations
        && 'konfidence.cloud/assembly' in variables.new.metadata.?annotations.orValue({})
