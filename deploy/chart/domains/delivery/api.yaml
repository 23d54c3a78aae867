api:
  actions: []
