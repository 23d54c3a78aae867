roles:
  viewer:
  - {resources: [landscapes], verbs: [get, list, watch]}
  # Deleting a Landscape deletes its namespace, and a user who may patch it can have the garbage collector do that.
  admin:
  - {resources: [landscapes], verbs: [create, update, patch, delete]}

policies:
  landscape-status:
    resources: [landscapes/status]
    operations: [UPDATE]
    rules:
    - reserved: the status of a Landscape

  # These labels decide which project promotes into a namespace (P1). An absent parent may be set by hand (R62).
  namespace-labels:
    group: ""
    resources: [namespaces, namespaces/*]
    operations: [UPDATE]
    rules:
    - reserved: changing the labels parent and landscape of a Landscape's namespace
      when: >-
        oldObject.metadata.?labels[?'konfidence.cloud/parent'].hasValue()
        && ['konfidence.cloud/parent', 'konfidence.cloud/landscape'].exists(label,
        object.metadata.?labels[?label] != oldObject.metadata.?labels[?label])

  # RBAC grants the controllers verbs on all namespaces; this leaves those that carry the labels of a Landscape.
  namespaces:
    group: ""
    resources: [namespaces, namespaces/*]
    operations: [CREATE, UPDATE, DELETE]
    limitsControllers: true
    variables:
    - name: name
      expression: "oldObject == null ? object.metadata.name : oldObject.metadata.name"
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?labels.orValue({})"
    - name: after
      expression: "object == null ? {} : object.metadata.?labels.orValue({})"
    # What proves that a namespace is a landscape's, as far as one object can tell (R62).
    - name: wasOurs
      expression: >-
        variables.before[?'konfidence.cloud/managed-by'].orValue('') == 'landscape-controller'
        && variables.before[?'konfidence.cloud/landscape'].orValue('') != ''
        && variables.before[?'konfidence.cloud/parent'].orValue('') != ''
    - name: isOurs
      expression: >-
        variables.after[?'konfidence.cloud/managed-by'].orValue('') == 'landscape-controller'
        && variables.after[?'konfidence.cloud/landscape'].orValue('') != ''
        && variables.after[?'konfidence.cloud/parent'].orValue('') != ''
    # A namespace made by upstream gets its parent once; nothing else of its proof may change with that.
    - name: isAdopted
      expression: >-
        variables.before[?'konfidence.cloud/managed-by'].orValue('') == 'landscape-controller'
        && variables.before[?'konfidence.cloud/landscape'].orValue('') != ''
        && variables.before[?'konfidence.cloud/project'].orValue('') != ''
        && !('konfidence.cloud/parent' in variables.before)
        && ['konfidence.cloud/landscape', 'konfidence.cloud/project'].all(label,
          variables.after[?label].orValue('') == variables.before[?label].orValue(''))
    # An admin has offered the namespace to this project, and no landscape has it (D20).
    - name: takesOffer
      expression: >-
        variables.isOurs
        && ['managed-by', 'landscape', 'parent'].all(label, !('konfidence.cloud/' + label in variables.before))
        && variables.before[?'konfidence.cloud/adoptable-by'].orValue('') == variables.after['konfidence.cloud/parent']
    # Such a namespace outlasts its Landscape (D21).
    - name: wasKept
      expression: "['adoptable-by', 'keep'].exists(label, 'konfidence.cloud/' + label in variables.before)"
    # So does one that may hold data (R63). Both only lose the labels of a landscape.
    - name: isReleased
      expression: >-
        variables.wasOurs
        && ['managed-by', 'type', 'landscape', 'project', 'parent'].all(label, !('konfidence.cloud/' + label in variables.after))
    rules:
    - expression: >-
        variables.onlyListsPolicies || !(variables.name in ['default', variables.ownNamespace]) && !variables.name.startsWith('kube-')
      message: no landscape may own this namespace, so the Konfidence controllers may not write or delete it
    - expression: request.operation != 'CREATE' || variables.isOurs
      message: the Konfidence controllers may create only namespaces of landscapes, labelled as such
    - expression: request.operation != 'DELETE' || variables.wasOurs
      message: the Konfidence controllers may delete only namespaces of landscapes, labelled as such
    - expression: >-
        !variables.wasKept || request.operation == 'UPDATE'
        && (!('konfidence.cloud/keep' in variables.before) || 'konfidence.cloud/keep' in variables.after)
      message: this namespace may hold an application's data, so the Konfidence controllers may not delete it
    - expression: variables.after[?'konfidence.cloud/adoptable-by'] == variables.before[?'konfidence.cloud/adoptable-by']
      message: only an admin offers a namespace to a project
    - expression: >-
        request.operation != 'UPDATE' || variables.onlyListsPolicies || variables.takesOffer || variables.isReleased
        || variables.isOurs && (variables.isAdopted || variables.wasOurs
        && ['konfidence.cloud/landscape', 'konfidence.cloud/parent'].all(label,
          variables.after[label] == variables.before[label]))
      message: the Konfidence controllers may change only namespaces of landscapes, and not whose they are
    - expression: >-
        request.operation == 'DELETE'
        || (variables.before.all(label, label.startsWith('konfidence.cloud/')
          || variables.after[?label].orValue('') == variables.before[label])
        && variables.after.all(label, label.startsWith('konfidence.cloud/') || label == 'kubernetes.io/metadata.name'
          || label in variables.before))
      message: the Konfidence controllers may set and change only labels of konfidence.cloud
