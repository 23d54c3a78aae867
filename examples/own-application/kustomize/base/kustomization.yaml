# The shop of ../../chart, with overlays. Generate its password once in each namespace:
#   kubectl create secret generic db --from-literal=password="$(openssl rand -hex 16)"
resources: [background.yaml, cart.yaml, db.yaml, migration.yaml, programs.yaml, web.yaml]
configMapGenerator:
- name: settings
  literals: [VERSION=1, CART_URL=http://cart, PGHOST=db, PGUSER=shop, PGDATABASE=postgres]
