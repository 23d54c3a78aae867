# The objects of one project. PROJECT stands for its name.
apiVersion: konfidence.cloud/v1alpha1
kind: VectorTemplate
metadata: {namespace: PROJECT, name: menu}
spec: {uploadTarget: registry.example/menu, components: [{name: "registry.example/bread:1"}]}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorTemplate
metadata: {namespace: PROJECT, name: cake, annotations: {konfidence.cloud/mode: assemble}}
spec: {uploadTarget: registry.example/cake, components: [{name: "registry.example/icing:1"}]}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: PROJECT-lab, name: test}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: PROJECT-lab, name: dev}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: PROJECT, name: gated}
spec: {source: {kind: VectorTemplate, name: menu}, target: {kind: Stage, landscape: lab, name: test}, requireApproval: true}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: PROJECT, name: open}
spec: {source: {kind: VectorTemplate, name: menu}, target: {kind: Stage, landscape: lab, name: dev}}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Product
metadata: {namespace: PROJECT, name: till}
spec: {source: {url: "oci://registry.example/till", version: 1.0.0}}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Order
metadata: {namespace: PROJECT, name: till-prod}
spec: {productRef: {name: till}, environmentRef: {name: prod}, promotion: {mode: Manual}}
---
apiVersion: platform.kratix.io/v1alpha1
kind: PromiseRevision
metadata: {name: PROJECT-v2}
spec: {promiseRef: {name: PROJECT}, version: v2}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata: {namespace: PROJECT, name: left}
spec: {promiseRef: {name: PROJECT}, resourceRef: {namespace: PROJECT, name: left}, version: v1}
---
apiVersion: platform.kratix.io/v1alpha1
kind: ResourceBinding
metadata: {namespace: PROJECT, name: right}
spec: {promiseRef: {name: PROJECT}, resourceRef: {namespace: PROJECT, name: right}, version: v1}
---
apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradePlan
metadata: {name: PROJECT}
spec:
  promiseRef: {name: PROJECT}
  upgradePath: {from: [v1], to: v2}
  rolloutGroups: [{name: all, selectors: {matchAll: true}, approval: Before}]
