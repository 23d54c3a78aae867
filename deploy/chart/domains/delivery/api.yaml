api:
  # An approval reads whether its Stage is released through git.
  actions:
  - {resources: [deploymenttargets], verbs: [get, list]}
