apiVersion: v2
name: shop
description: A shop with the habits of real applications. It knows nothing of Konfidence.
version: 1.0.0
