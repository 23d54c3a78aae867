group: konfidence.cloud
namespaced: true
