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
# An owner that does not exist makes the garbage collector delete the object.
- name: changesOwners
  expression: >-
    request.operation == 'UPDATE'
    && variables.old.metadata.?ownerReferences != variables.new.metadata.?ownerReferences
