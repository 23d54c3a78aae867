apiVersion: v2
name: till
description: The till of a bakery, as an example of a promotion pipeline
version: 1.0.0
