version: 1
image: ""
password: ""
# What the worker does once it has reached its broker.
worker: ""
hasHook: false
# The image of a workload with a claim.
bridge: ""
