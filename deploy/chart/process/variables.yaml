# Variables that every policy can use.
- name: ownNamespace
  expression: "'{{ .Release.Namespace }}'"
# The object before and after the request; empty where there is none.
- name: old
  expression: "oldObject == null ? dyn({}) : dyn(oldObject)"
- name: new
  expression: "object == null ? dyn({}) : dyn(object)"
- name: changedAnnotations
  expression: >-
    (variables.old.?metadata.?annotations.orValue({}).map(key, key)
    + variables.new.?metadata.?annotations.orValue({}).map(key, key))
    .filter(key, variables.old.?metadata.?annotations[?key] != variables.new.?metadata.?annotations[?key])
# Policies select a Stage by its team.
- name: changesTeam
  expression: >-
    variables.old.?metadata.?labels[?'konfidence.cloud/team'] != variables.new.?metadata.?labels[?'konfidence.cloud/team']
# An owner that does not exist makes the garbage collector delete the object.
- name: changesOwners
  expression: >-
    request.operation == 'UPDATE'
    && variables.old.metadata.?ownerReferences != variables.new.metadata.?ownerReferences
# The one change that the policy domain makes to the Namespace of a project.
- name: onlyListsPolicies
  expression: >-
    request.operation == 'UPDATE' && size(variables.changedAnnotations) > 0
    && variables.changedAnnotations.all(key, key == 'konfidence.cloud/guarded') && !variables.changesOwners
    && variables.old.metadata.?labels == variables.new.metadata.?labels
    && variables.old.metadata.?finalizers == variables.new.metadata.?finalizers
