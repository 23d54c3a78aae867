apiVersion: v2
name: konfidence
description: Controllers that promote application versions through stages and upgrade fleets
version: 0.1.11
appVersion: 0.1.11
# Selectable fields of custom resources are on by default since 1.31.
kubeVersion: ">=1.31.0-0"
