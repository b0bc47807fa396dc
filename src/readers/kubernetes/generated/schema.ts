/** Made by scripts/generate/kubernetes.ts: the fields of Kubernetes' stored kinds. `../schema.ts` reads it and documents the form. */

/** The package of each apiVersion. */
export const PACKAGES: Readonly<Record<string, string>> = {
  "admissionregistration.k8s.io/v1": "admissionregistration/v1",
  "admissionregistration.k8s.io/v1alpha1": "admissionregistration/v1alpha1",
  "admissionregistration.k8s.io/v1beta1": "admissionregistration/v1beta1",
  "apiregistration.k8s.io/v1": "apiregistration/v1",
  "apiregistration.k8s.io/v1beta1": "apiregistration/v1beta1",
  "apps/v1": "apps/v1",
  "apps/v1beta1": "apps/v1beta1",
  "apps/v1beta2": "apps/v1beta2",
  "auditregistration.k8s.io/v1alpha1": "auditregistration/v1alpha1",
  "autoscaling/v1": "autoscaling/v1",
  "autoscaling/v2": "autoscaling/v2",
  "autoscaling/v2beta1": "autoscaling/v2beta1",
  "autoscaling/v2beta2": "autoscaling/v2beta2",
  "batch/v1": "batch/v1",
  "batch/v1beta1": "batch/v1beta1",
  "batch/v2alpha1": "batch/v2alpha1",
  "certificates.k8s.io/v1": "certificates/v1",
  "certificates.k8s.io/v1alpha1": "certificates/v1alpha1",
  "certificates.k8s.io/v1beta1": "certificates/v1beta1",
  "coordination.k8s.io/v1": "coordination/v1",
  "coordination.k8s.io/v1alpha2": "coordination/v1alpha2",
  "coordination.k8s.io/v1beta1": "coordination/v1beta1",
  "discovery.k8s.io/v1": "discovery/v1",
  "discovery.k8s.io/v1alpha1": "discovery/v1alpha1",
  "discovery.k8s.io/v1beta1": "discovery/v1beta1",
  "events.k8s.io/v1": "events/v1",
  "events.k8s.io/v1beta1": "events/v1beta1",
  "extensions/v1beta1": "extensions/v1beta1",
  "flowcontrol.apiserver.k8s.io/v1": "flowcontrol/v1",
  "flowcontrol.apiserver.k8s.io/v1alpha1": "flowcontrol/v1alpha1",
  "flowcontrol.apiserver.k8s.io/v1beta1": "flowcontrol/v1beta1",
  "flowcontrol.apiserver.k8s.io/v1beta2": "flowcontrol/v1beta2",
  "flowcontrol.apiserver.k8s.io/v1beta3": "flowcontrol/v1beta3",
  "internal.apiserver.k8s.io/v1alpha1": "apiserverinternal/v1alpha1",
  "networking.k8s.io/v1": "networking/v1",
  "networking.k8s.io/v1alpha1": "networking/v1alpha1",
  "networking.k8s.io/v1beta1": "networking/v1beta1",
  "node.k8s.io/v1": "node/v1",
  "node.k8s.io/v1alpha1": "node/v1alpha1",
  "node.k8s.io/v1beta1": "node/v1beta1",
  "policy/v1": "policy/v1",
  "policy/v1beta1": "policy/v1beta1",
  "rbac.authorization.k8s.io/v1": "rbac/v1",
  "rbac.authorization.k8s.io/v1alpha1": "rbac/v1alpha1",
  "rbac.authorization.k8s.io/v1beta1": "rbac/v1beta1",
  "resource.k8s.io/v1": "resource/v1",
  "resource.k8s.io/v1alpha2": "resource/v1alpha2",
  "resource.k8s.io/v1alpha3": "resource/v1alpha3",
  "resource.k8s.io/v1beta1": "resource/v1beta1",
  "resource.k8s.io/v1beta2": "resource/v1beta2",
  "scheduling.k8s.io/v1": "scheduling/v1",
  "scheduling.k8s.io/v1alpha1": "scheduling/v1alpha1",
  "scheduling.k8s.io/v1alpha2": "scheduling/v1alpha2",
  "scheduling.k8s.io/v1beta1": "scheduling/v1beta1",
  "settings.k8s.io/v1alpha1": "settings/v1alpha1",
  "storage.k8s.io/v1": "storage/v1",
  "storage.k8s.io/v1alpha1": "storage/v1alpha1",
  "storage.k8s.io/v1beta1": "storage/v1beta1",
  "storagemigration.k8s.io/v1alpha1": "storagemigration/v1alpha1",
  "storagemigration.k8s.io/v1beta1": "storagemigration/v1beta1",
  "v1": "core/v1",
};

/** The messages of each package, one a line. */
export const MESSAGES: Readonly<Record<string, string>> = {
  "admissionregistration/v1": `
ApplyConfiguration 1expression:string
AuditAnnotation 1key!:string 2valueExpression!:string
ExpressionWarning 2fieldRef!:string 3warning!:string
JSONPatch 1expression:string
MatchCondition 1name!:string 2expression!:string
MatchResources 1namespaceSelector*:meta/v1.LabelSelector 2objectSelector*:meta/v1.LabelSelector 3resourceRules:[]NamedRuleWithOperations 4excludeResourceRules:[]NamedRuleWithOperations 7matchPolicy*:string
MutatingAdmissionPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:MutatingAdmissionPolicySpec
MutatingAdmissionPolicyBinding 1metadata!:meta/v1.ObjectMeta 2spec!:MutatingAdmissionPolicyBindingSpec
MutatingAdmissionPolicyBindingSpec 1policyName:string 2paramRef*:ParamRef 3matchResources*:MatchResources
MutatingAdmissionPolicySpec 1paramKind*:ParamKind 2matchConstraints*:MatchResources 3variables:[]Variable 4mutations:[]Mutation 5failurePolicy*:string 6matchConditions:[]MatchCondition 7reinvocationPolicy:string
MutatingWebhook 1name!:string 2clientConfig!:WebhookClientConfig 3rules:[]RuleWithOperations 4failurePolicy*:string 9matchPolicy*:string 5namespaceSelector*:meta/v1.LabelSelector 11objectSelector*:meta/v1.LabelSelector 6sideEffects*!:string 7timeoutSeconds*:int32 8admissionReviewVersions!:[]string 10reinvocationPolicy*:string 12matchConditions:[]MatchCondition
MutatingWebhookConfiguration 1metadata!:meta/v1.ObjectMeta 2webhooks:[]MutatingWebhook
Mutation 2patchType!:string 3applyConfiguration*:ApplyConfiguration 4jsonPatch*:JSONPatch
NamedRuleWithOperations 1resourceNames:[]string 2:RuleWithOperations
ParamKind 1apiVersion:string 2kind:string
ParamRef 1name:string 2namespace:string 3selector*:meta/v1.LabelSelector 4parameterNotFoundAction*:string
Rule 1apiGroups:[]string 2apiVersions:[]string 3resources:[]string 4scope*:string
RuleWithOperations 1operations:[]string 2:Rule
ServiceReference 1namespace!:string 2name!:string 3path*:string 4port*:int32
TypeChecking 1expressionWarnings:[]ExpressionWarning
ValidatingAdmissionPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:ValidatingAdmissionPolicySpec 3status!:ValidatingAdmissionPolicyStatus
ValidatingAdmissionPolicyBinding 1metadata!:meta/v1.ObjectMeta 2spec!:ValidatingAdmissionPolicyBindingSpec
ValidatingAdmissionPolicyBindingSpec 1policyName:string 2paramRef*:ParamRef 3matchResources*:MatchResources 4validationActions:[]string
ValidatingAdmissionPolicySpec 1paramKind*:ParamKind 2matchConstraints*:MatchResources 3validations:[]Validation 4failurePolicy*:string 5auditAnnotations:[]AuditAnnotation 6matchConditions:[]MatchCondition 7variables:[]Variable
ValidatingAdmissionPolicyStatus 1observedGeneration:int64 2typeChecking*:TypeChecking 3conditions:[]meta/v1.Condition
ValidatingWebhook 1name!:string 2clientConfig!:WebhookClientConfig 3rules:[]RuleWithOperations 4failurePolicy*:string 9matchPolicy*:string 5namespaceSelector*:meta/v1.LabelSelector 10objectSelector*:meta/v1.LabelSelector 6sideEffects*!:string 7timeoutSeconds*:int32 8admissionReviewVersions!:[]string 11matchConditions:[]MatchCondition
ValidatingWebhookConfiguration 1metadata!:meta/v1.ObjectMeta 2webhooks:[]ValidatingWebhook
Validation 1expression!:string 2message:string 3reason*:string 4messageExpression:string
Variable 1name!:string 2expression!:string
WebhookClientConfig 3url*:string 1service*:ServiceReference 2caBundle:bytes`,
  "admissionregistration/v1alpha1": `
ApplyConfiguration 1expression:string
AuditAnnotation 1key!:string 2valueExpression!:string
ExpressionWarning 2fieldRef!:string 3warning!:string
JSONPatch 1expression:string
MatchCondition 1name!:string 2expression!:string
MatchResources 1namespaceSelector*:meta/v1.LabelSelector 2objectSelector*:meta/v1.LabelSelector 3resourceRules:[]NamedRuleWithOperations 4excludeResourceRules:[]NamedRuleWithOperations 7matchPolicy*:string
MutatingAdmissionPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:MutatingAdmissionPolicySpec
MutatingAdmissionPolicyBinding 1metadata!:meta/v1.ObjectMeta 2spec!:MutatingAdmissionPolicyBindingSpec
MutatingAdmissionPolicyBindingSpec 1policyName:string 2paramRef*:ParamRef 3matchResources*:MatchResources
MutatingAdmissionPolicySpec 1paramKind*:ParamKind 2matchConstraints*:MatchResources 3variables:[]Variable 4mutations:[]Mutation 5failurePolicy*:string 6matchConditions:[]MatchCondition 7reinvocationPolicy:string
Mutation 2patchType!:string 3applyConfiguration*:ApplyConfiguration 4jsonPatch*:JSONPatch
NamedRuleWithOperations 1resourceNames:[]string 2:admissionregistration/v1.RuleWithOperations
ParamKind 1apiVersion:string 2kind:string
ParamRef 1name:string 2namespace:string 3selector*:meta/v1.LabelSelector 4parameterNotFoundAction*:string
TypeChecking 1expressionWarnings:[]ExpressionWarning
ValidatingAdmissionPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:ValidatingAdmissionPolicySpec 3status!:ValidatingAdmissionPolicyStatus
ValidatingAdmissionPolicyBinding 1metadata!:meta/v1.ObjectMeta 2spec!:ValidatingAdmissionPolicyBindingSpec
ValidatingAdmissionPolicyBindingSpec 1policyName:string 2paramRef*:ParamRef 3matchResources*:MatchResources 4validationActions:[]string
ValidatingAdmissionPolicySpec 1paramKind*:ParamKind 2matchConstraints*:MatchResources 3validations:[]Validation 4failurePolicy*:string 5auditAnnotations:[]AuditAnnotation 6matchConditions:[]MatchCondition 7variables:[]Variable
ValidatingAdmissionPolicyStatus 1observedGeneration:int64 2typeChecking*:TypeChecking 3conditions:[]meta/v1.Condition
Validation 1expression!:string 2message:string 3reason*:string 4messageExpression:string
Variable 1name!:string 2expression!:string`,
  "admissionregistration/v1beta1": `
ApplyConfiguration 1expression:string
AuditAnnotation 1key!:string 2valueExpression!:string
ExpressionWarning 2fieldRef!:string 3warning!:string
JSONPatch 1expression:string
MatchCondition 1name!:string 2expression!:string
MatchResources 1namespaceSelector*:meta/v1.LabelSelector 2objectSelector*:meta/v1.LabelSelector 3resourceRules:[]NamedRuleWithOperations 4excludeResourceRules:[]NamedRuleWithOperations 7matchPolicy*:string
MutatingAdmissionPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:MutatingAdmissionPolicySpec
MutatingAdmissionPolicyBinding 1metadata!:meta/v1.ObjectMeta 2spec!:MutatingAdmissionPolicyBindingSpec
MutatingAdmissionPolicyBindingSpec 1policyName:string 2paramRef*:ParamRef 3matchResources*:MatchResources
MutatingAdmissionPolicySpec 1paramKind*:ParamKind 2matchConstraints*:MatchResources 3variables:[]Variable 4mutations:[]Mutation 5failurePolicy*:string 6matchConditions:[]MatchCondition 7reinvocationPolicy:string
MutatingWebhook 1name!:string 2clientConfig!:WebhookClientConfig 3rules:[]admissionregistration/v1.RuleWithOperations 4failurePolicy*:string 9matchPolicy*:string 5namespaceSelector*:meta/v1.LabelSelector 11objectSelector*:meta/v1.LabelSelector 6sideEffects*:string 7timeoutSeconds*:int32 8admissionReviewVersions:[]string 10reinvocationPolicy*:string 12matchConditions:[]MatchCondition
MutatingWebhookConfiguration 1metadata!:meta/v1.ObjectMeta 2webhooks:[]MutatingWebhook
Mutation 2patchType!:string 3applyConfiguration*:ApplyConfiguration 4jsonPatch*:JSONPatch
NamedRuleWithOperations 1resourceNames:[]string 2:admissionregistration/v1.RuleWithOperations
ParamKind 1apiVersion:string 2kind:string
ParamRef 1name:string 2namespace:string 3selector*:meta/v1.LabelSelector 4parameterNotFoundAction*:string
Rule 1apiGroups:[]string 2apiVersions:[]string 3resources:[]string 4scope*:string
RuleWithOperations 1operations:[]string 2:Rule
ServiceReference 1namespace!:string 2name!:string 3path*:string 4port*:int32
TypeChecking 1expressionWarnings:[]ExpressionWarning
ValidatingAdmissionPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:ValidatingAdmissionPolicySpec 3status!:ValidatingAdmissionPolicyStatus
ValidatingAdmissionPolicyBinding 1metadata!:meta/v1.ObjectMeta 2spec!:ValidatingAdmissionPolicyBindingSpec
ValidatingAdmissionPolicyBindingSpec 1policyName:string 2paramRef*:ParamRef 3matchResources*:MatchResources 4validationActions:[]string
ValidatingAdmissionPolicySpec 1paramKind*:ParamKind 2matchConstraints*:MatchResources 3validations:[]Validation 4failurePolicy*:string 5auditAnnotations:[]AuditAnnotation 6matchConditions:[]MatchCondition 7variables:[]Variable
ValidatingAdmissionPolicyStatus 1observedGeneration:int64 2typeChecking*:TypeChecking 3conditions:[]meta/v1.Condition
ValidatingWebhook 1name!:string 2clientConfig!:WebhookClientConfig 3rules:[]admissionregistration/v1.RuleWithOperations 4failurePolicy*:string 9matchPolicy*:string 5namespaceSelector*:meta/v1.LabelSelector 10objectSelector*:meta/v1.LabelSelector 6sideEffects*:string 7timeoutSeconds*:int32 8admissionReviewVersions:[]string 11matchConditions:[]MatchCondition
ValidatingWebhookConfiguration 1metadata!:meta/v1.ObjectMeta 2webhooks:[]ValidatingWebhook
Validation 1expression!:string 2message:string 3reason*:string 4messageExpression:string
Variable 1name!:string 2expression!:string
WebhookClientConfig 3url*:string 1service*:ServiceReference 2caBundle:bytes`,
  "apiregistration/v1": `
APIService 1metadata!:meta/v1.ObjectMeta 2spec!:APIServiceSpec 3status!:APIServiceStatus
APIServiceCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
APIServiceSpec 1service*:ServiceReference 2group:string 3version:string 4insecureSkipTLSVerify:bool 5caBundle:bytes 7groupPriorityMinimum!:int32 8versionPriority!:int32
APIServiceStatus 1conditions:[]APIServiceCondition
ServiceReference 1namespace:string 2name:string 3port*:int32`,
  "apiregistration/v1beta1": `
APIService 1metadata!:meta/v1.ObjectMeta 2spec!:APIServiceSpec 3status!:APIServiceStatus
APIServiceCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
APIServiceSpec 1service*:ServiceReference 2group:string 3version:string 4insecureSkipTLSVerify:bool 5caBundle:bytes 7groupPriorityMinimum!:int32 8versionPriority!:int32
APIServiceStatus 1conditions:[]APIServiceCondition
ServiceReference 1namespace:string 2name:string 3port*:int32`,
  "apiserverinternal/v1alpha1": `
ServerStorageVersion 1apiServerID:string 2encodingVersion:string 3decodableVersions:[]string 4servedVersions:[]string
StorageVersion 1metadata!:meta/v1.ObjectMeta 2spec!:StorageVersionSpec 3status!:StorageVersionStatus
StorageVersionCondition 1type!:string 2status!:string 3observedGeneration:int64 4lastTransitionTime!:time 5reason!:string 6message:string
StorageVersionSpec
StorageVersionStatus 1storageVersions:[]ServerStorageVersion 2commonEncodingVersion*:string 3conditions:[]StorageVersionCondition`,
  "apps/v1": `
ControllerRevision 1metadata!:meta/v1.ObjectMeta 2data!:json 3revision!:int64
DaemonSet 1metadata!:meta/v1.ObjectMeta 2spec!:DaemonSetSpec 3status!:DaemonSetStatus
DaemonSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
DaemonSetSpec 1selector*!:meta/v1.LabelSelector 2template!:core/v1.PodTemplateSpec 3updateStrategy!:DaemonSetUpdateStrategy 4minReadySeconds:int32 6revisionHistoryLimit*:int32
DaemonSetStatus 1currentNumberScheduled!:int32 2numberMisscheduled!:int32 3desiredNumberScheduled!:int32 4numberReady!:int32 5observedGeneration:int64 6updatedNumberScheduled:int32 7numberAvailable:int32 8numberUnavailable:int32 9collisionCount*:int32 10conditions:[]DaemonSetCondition
DaemonSetUpdateStrategy 1type:string 2rollingUpdate*:RollingUpdateDaemonSet
Deployment 1metadata!:meta/v1.ObjectMeta 2spec!:DeploymentSpec 3status!:DeploymentStatus
DeploymentCondition 1type!:string 2status!:string 6lastUpdateTime!:time 7lastTransitionTime!:time 4reason:string 5message:string
DeploymentSpec 1replicas*:int32 2selector*!:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4strategy!:DeploymentStrategy 5minReadySeconds:int32 6revisionHistoryLimit*:int32 7paused:bool 9progressDeadlineSeconds*:int32
DeploymentStatus 1observedGeneration:int64 2replicas:int32 3updatedReplicas:int32 7readyReplicas:int32 4availableReplicas:int32 5unavailableReplicas:int32 9terminatingReplicas*:int32 6conditions:[]DeploymentCondition 8collisionCount*:int32
DeploymentStrategy 1type:string 2rollingUpdate*:RollingUpdateDeployment
ReplicaSet 1metadata!:meta/v1.ObjectMeta 2spec!:ReplicaSetSpec 3status!:ReplicaSetStatus
ReplicaSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
ReplicaSetSpec 1replicas*:int32 4minReadySeconds:int32 2selector*!:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec
ReplicaSetStatus 1replicas!:int32 2fullyLabeledReplicas:int32 4readyReplicas:int32 5availableReplicas:int32 7terminatingReplicas*:int32 3observedGeneration:int64 6conditions:[]ReplicaSetCondition
RollingUpdateDaemonSet 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RollingUpdateDeployment 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RollingUpdateStatefulSetStrategy 1partition*:int32 2maxUnavailable*:intorstring
StatefulSet 1metadata!:meta/v1.ObjectMeta 2spec!:StatefulSetSpec 3status!:StatefulSetStatus
StatefulSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
StatefulSetOrdinals 1start!:int32
StatefulSetPersistentVolumeClaimRetentionPolicy 1whenDeleted:string 2whenScaled:string
StatefulSetSpec 1replicas*:int32 2selector*!:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4volumeClaimTemplates:[]core/v1.PersistentVolumeClaim 5serviceName!:string 6podManagementPolicy:string 7updateStrategy!:StatefulSetUpdateStrategy 8revisionHistoryLimit*:int32 9minReadySeconds:int32 10persistentVolumeClaimRetentionPolicy*:StatefulSetPersistentVolumeClaimRetentionPolicy 11ordinals*:StatefulSetOrdinals
StatefulSetStatus 1observedGeneration:int64 2replicas!:int32 3readyReplicas:int32 4currentReplicas:int32 5updatedReplicas:int32 6currentRevision:string 7updateRevision:string 9collisionCount*:int32 10conditions:[]StatefulSetCondition 11availableReplicas!:int32
StatefulSetUpdateStrategy 1type:string 2rollingUpdate*:RollingUpdateStatefulSetStrategy`,
  "apps/v1beta1": `
ControllerRevision 1metadata!:meta/v1.ObjectMeta 2data!:json 3revision!:int64
Deployment 1metadata!:meta/v1.ObjectMeta 2spec!:DeploymentSpec 3status!:DeploymentStatus
DeploymentCondition 1type!:string 2status!:string 6lastUpdateTime!:time 7lastTransitionTime!:time 4reason:string 5message:string
DeploymentSpec 1replicas*:int32 2selector*:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4strategy!:DeploymentStrategy 5minReadySeconds:int32 6revisionHistoryLimit*:int32 7paused:bool 8rollbackTo*:RollbackConfig 9progressDeadlineSeconds*:int32
DeploymentStatus 1observedGeneration:int64 2replicas:int32 3updatedReplicas:int32 7readyReplicas:int32 4availableReplicas:int32 5unavailableReplicas:int32 9terminatingReplicas*:int32 6conditions:[]DeploymentCondition 8collisionCount*:int32
DeploymentStrategy 1type:string 2rollingUpdate*:RollingUpdateDeployment
RollbackConfig 1revision:int64
RollingUpdateDeployment 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RollingUpdateStatefulSetStrategy 1partition*:int32 2maxUnavailable*:intorstring
Scale 1metadata!:meta/v1.ObjectMeta 2spec!:ScaleSpec 3status!:ScaleStatus
ScaleSpec 1replicas:int32
ScaleStatus 1replicas!:int32 2selector:{}string 3targetSelector:string
StatefulSet 1metadata!:meta/v1.ObjectMeta 2spec!:StatefulSetSpec 3status!:StatefulSetStatus
StatefulSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
StatefulSetOrdinals 1start!:int32
StatefulSetPersistentVolumeClaimRetentionPolicy 1whenDeleted:string 2whenScaled:string
StatefulSetSpec 1replicas*:int32 2selector*:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4volumeClaimTemplates:[]core/v1.PersistentVolumeClaim 5serviceName!:string 6podManagementPolicy:string 7updateStrategy!:StatefulSetUpdateStrategy 8revisionHistoryLimit*:int32 9minReadySeconds:int32 10persistentVolumeClaimRetentionPolicy*:StatefulSetPersistentVolumeClaimRetentionPolicy 11ordinals*:StatefulSetOrdinals
StatefulSetStatus 1observedGeneration*:int64 2replicas!:int32 3readyReplicas:int32 4currentReplicas:int32 5updatedReplicas:int32 6currentRevision:string 7updateRevision:string 9collisionCount*:int32 10conditions:[]StatefulSetCondition 11availableReplicas!:int32
StatefulSetUpdateStrategy 1type:string 2rollingUpdate*:RollingUpdateStatefulSetStrategy`,
  "apps/v1beta2": `
ControllerRevision 1metadata!:meta/v1.ObjectMeta 2data!:json 3revision!:int64
DaemonSet 1metadata!:meta/v1.ObjectMeta 2spec!:DaemonSetSpec 3status!:DaemonSetStatus
DaemonSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
DaemonSetSpec 1selector*!:meta/v1.LabelSelector 2template!:core/v1.PodTemplateSpec 3updateStrategy!:DaemonSetUpdateStrategy 4minReadySeconds:int32 6revisionHistoryLimit*:int32
DaemonSetStatus 1currentNumberScheduled!:int32 2numberMisscheduled!:int32 3desiredNumberScheduled!:int32 4numberReady!:int32 5observedGeneration:int64 6updatedNumberScheduled:int32 7numberAvailable:int32 8numberUnavailable:int32 9collisionCount*:int32 10conditions:[]DaemonSetCondition
DaemonSetUpdateStrategy 1type:string 2rollingUpdate*:RollingUpdateDaemonSet
Deployment 1metadata!:meta/v1.ObjectMeta 2spec!:DeploymentSpec 3status!:DeploymentStatus
DeploymentCondition 1type!:string 2status!:string 6lastUpdateTime!:time 7lastTransitionTime!:time 4reason:string 5message:string
DeploymentSpec 1replicas*:int32 2selector*!:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4strategy!:DeploymentStrategy 5minReadySeconds:int32 6revisionHistoryLimit*:int32 7paused:bool 9progressDeadlineSeconds*:int32
DeploymentStatus 1observedGeneration:int64 2replicas:int32 3updatedReplicas:int32 7readyReplicas:int32 4availableReplicas:int32 5unavailableReplicas:int32 9terminatingReplicas*:int32 6conditions:[]DeploymentCondition 8collisionCount*:int32
DeploymentStrategy 1type:string 2rollingUpdate*:RollingUpdateDeployment
ReplicaSet 1metadata!:meta/v1.ObjectMeta 2spec!:ReplicaSetSpec 3status!:ReplicaSetStatus
ReplicaSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
ReplicaSetSpec 1replicas*:int32 4minReadySeconds:int32 2selector*!:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec
ReplicaSetStatus 1replicas!:int32 2fullyLabeledReplicas:int32 4readyReplicas:int32 5availableReplicas:int32 7terminatingReplicas*:int32 3observedGeneration:int64 6conditions:[]ReplicaSetCondition
RollingUpdateDaemonSet 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RollingUpdateDeployment 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RollingUpdateStatefulSetStrategy 1partition*:int32 2maxUnavailable*:intorstring
Scale 1metadata!:meta/v1.ObjectMeta 2spec!:ScaleSpec 3status!:ScaleStatus
ScaleSpec 1replicas:int32
ScaleStatus 1replicas!:int32 2selector:{}string 3targetSelector:string
StatefulSet 1metadata!:meta/v1.ObjectMeta 2spec!:StatefulSetSpec 3status!:StatefulSetStatus
StatefulSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
StatefulSetOrdinals 1start!:int32
StatefulSetPersistentVolumeClaimRetentionPolicy 1whenDeleted:string 2whenScaled:string
StatefulSetSpec 1replicas*:int32 2selector*!:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4volumeClaimTemplates:[]core/v1.PersistentVolumeClaim 5serviceName!:string 6podManagementPolicy:string 7updateStrategy!:StatefulSetUpdateStrategy 8revisionHistoryLimit*:int32 9minReadySeconds:int32 10persistentVolumeClaimRetentionPolicy*:StatefulSetPersistentVolumeClaimRetentionPolicy 11ordinals*:StatefulSetOrdinals
StatefulSetStatus 1observedGeneration:int64 2replicas!:int32 3readyReplicas:int32 4currentReplicas:int32 5updatedReplicas:int32 6currentRevision:string 7updateRevision:string 9collisionCount*:int32 10conditions:[]StatefulSetCondition 11availableReplicas!:int32
StatefulSetUpdateStrategy 1type:string 2rollingUpdate*:RollingUpdateStatefulSetStrategy`,
  "auditregistration/v1alpha1": `
AuditSink 1metadata!:meta/v1.ObjectMeta 2spec!:AuditSinkSpec
AuditSinkSpec 1policy!:Policy 2webhook!:Webhook
Policy 1level!:string 2stages!:[]string
ServiceReference 1namespace!:string 2name!:string 3path*:string 4port*:int32
Webhook 1throttle*:WebhookThrottleConfig 2clientConfig!:WebhookClientConfig
WebhookClientConfig 1url*:string 2service*:ServiceReference 3caBundle:bytes
WebhookThrottleConfig 1qps*:int64 2burst*:int64`,
  "autoscaling/v1": `
CrossVersionObjectReference 1kind!:string 2name!:string 3apiVersion:string
HorizontalPodAutoscaler 1metadata!:meta/v1.ObjectMeta 2spec!:HorizontalPodAutoscalerSpec 3status!:HorizontalPodAutoscalerStatus
HorizontalPodAutoscalerSpec 1scaleTargetRef!:CrossVersionObjectReference 2minReplicas*:int32 3maxReplicas!:int32 4targetCPUUtilizationPercentage*:int32
HorizontalPodAutoscalerStatus 1observedGeneration*:int64 2lastScaleTime*:time 3currentReplicas!:int32 4desiredReplicas!:int32 5currentCPUUtilizationPercentage*:int32
Scale 1metadata!:meta/v1.ObjectMeta 2spec!:ScaleSpec 3status!:ScaleStatus
ScaleSpec 1replicas:int32
ScaleStatus 1replicas!:int32 2selector:string`,
  "autoscaling/v2": `
ContainerResourceMetricSource 1name!:string 2target!:MetricTarget 3container!:string
ContainerResourceMetricStatus 1name!:string 2current!:MetricValueStatus 3container!:string
CrossVersionObjectReference 1kind!:string 2name!:string 3apiVersion:string
ExternalMetricSource 1metric!:MetricIdentifier 2target!:MetricTarget
ExternalMetricStatus 1metric!:MetricIdentifier 2current!:MetricValueStatus
HPAScalingPolicy 1type!:string 2value!:int32 3periodSeconds!:int32
HPAScalingRules 3stabilizationWindowSeconds*:int32 1selectPolicy*:string 2policies:[]HPAScalingPolicy 4tolerance*:quantity
HorizontalPodAutoscaler 1metadata!:meta/v1.ObjectMeta 2spec!:HorizontalPodAutoscalerSpec 3status!:HorizontalPodAutoscalerStatus
HorizontalPodAutoscalerBehavior 1scaleUp*:HPAScalingRules 2scaleDown*:HPAScalingRules
HorizontalPodAutoscalerCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
HorizontalPodAutoscalerSpec 1scaleTargetRef!:CrossVersionObjectReference 2minReplicas*:int32 3maxReplicas!:int32 4metrics:[]MetricSpec 5behavior*:HorizontalPodAutoscalerBehavior
HorizontalPodAutoscalerStatus 1observedGeneration*:int64 2lastScaleTime*:time 3currentReplicas:int32 4desiredReplicas!:int32 5currentMetrics!:[]MetricStatus 6conditions:[]HorizontalPodAutoscalerCondition
MetricIdentifier 1name!:string 2selector*:meta/v1.LabelSelector
MetricSpec 1type!:string 2object*:ObjectMetricSource 3pods*:PodsMetricSource 4resource*:ResourceMetricSource 7containerResource*:ContainerResourceMetricSource 5external*:ExternalMetricSource
MetricStatus 1type!:string 2object*:ObjectMetricStatus 3pods*:PodsMetricStatus 4resource*:ResourceMetricStatus 7containerResource*:ContainerResourceMetricStatus 5external*:ExternalMetricStatus
MetricTarget 1type!:string 2value*:quantity 3averageValue*:quantity 4averageUtilization*:int32
MetricValueStatus 1value*:quantity 2averageValue*:quantity 3averageUtilization*:int32
ObjectMetricSource 1describedObject!:CrossVersionObjectReference 2target!:MetricTarget 3metric!:MetricIdentifier
ObjectMetricStatus 1metric!:MetricIdentifier 2current!:MetricValueStatus 3describedObject!:CrossVersionObjectReference
PodsMetricSource 1metric!:MetricIdentifier 2target!:MetricTarget
PodsMetricStatus 1metric!:MetricIdentifier 2current!:MetricValueStatus
ResourceMetricSource 1name!:string 2target!:MetricTarget
ResourceMetricStatus 1name!:string 2current!:MetricValueStatus`,
  "autoscaling/v2beta1": `
ContainerResourceMetricSource 1name!:string 2targetAverageUtilization*:int32 3targetAverageValue*:quantity 4container!:string
ContainerResourceMetricStatus 1name!:string 2currentAverageUtilization*:int32 3currentAverageValue!:quantity 4container!:string
CrossVersionObjectReference 1kind!:string 2name!:string 3apiVersion:string
ExternalMetricSource 1metricName!:string 2metricSelector*:meta/v1.LabelSelector 3targetValue*:quantity 4targetAverageValue*:quantity
ExternalMetricStatus 1metricName!:string 2metricSelector*:meta/v1.LabelSelector 3currentValue!:quantity 4currentAverageValue*:quantity
HorizontalPodAutoscaler 1metadata!:meta/v1.ObjectMeta 2spec!:HorizontalPodAutoscalerSpec 3status!:HorizontalPodAutoscalerStatus
HorizontalPodAutoscalerCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
HorizontalPodAutoscalerSpec 1scaleTargetRef!:CrossVersionObjectReference 2minReplicas*:int32 3maxReplicas!:int32 4metrics:[]MetricSpec
HorizontalPodAutoscalerStatus 1observedGeneration*:int64 2lastScaleTime*:time 3currentReplicas!:int32 4desiredReplicas!:int32 5currentMetrics!:[]MetricStatus 6conditions!:[]HorizontalPodAutoscalerCondition
MetricSpec 1type!:string 2object*:ObjectMetricSource 3pods*:PodsMetricSource 4resource*:ResourceMetricSource 7containerResource*:ContainerResourceMetricSource 5external*:ExternalMetricSource
MetricStatus 1type!:string 2object*:ObjectMetricStatus 3pods*:PodsMetricStatus 4resource*:ResourceMetricStatus 7containerResource*:ContainerResourceMetricStatus 5external*:ExternalMetricStatus
ObjectMetricSource 1target!:CrossVersionObjectReference 2metricName!:string 3targetValue!:quantity 4selector*:meta/v1.LabelSelector 5averageValue*:quantity
ObjectMetricStatus 1target!:CrossVersionObjectReference 2metricName!:string 3currentValue!:quantity 4selector*:meta/v1.LabelSelector 5averageValue*:quantity
PodsMetricSource 1metricName!:string 2targetAverageValue!:quantity 3selector*:meta/v1.LabelSelector
PodsMetricStatus 1metricName!:string 2currentAverageValue!:quantity 3selector*:meta/v1.LabelSelector
ResourceMetricSource 1name!:string 2targetAverageUtilization*:int32 3targetAverageValue*:quantity
ResourceMetricStatus 1name!:string 2currentAverageUtilization*:int32 3currentAverageValue!:quantity`,
  "autoscaling/v2beta2": `
ContainerResourceMetricSource 1name!:string 2target!:MetricTarget 3container!:string
ContainerResourceMetricStatus 1name!:string 2current!:MetricValueStatus 3container!:string
CrossVersionObjectReference 1kind!:string 2name!:string 3apiVersion:string
ExternalMetricSource 1metric!:MetricIdentifier 2target!:MetricTarget
ExternalMetricStatus 1metric!:MetricIdentifier 2current!:MetricValueStatus
HPAScalingPolicy 1type!:string 2value!:int32 3periodSeconds!:int32
HPAScalingRules 3stabilizationWindowSeconds*:int32 1selectPolicy*:string 2policies:[]HPAScalingPolicy
HorizontalPodAutoscaler 1metadata!:meta/v1.ObjectMeta 2spec!:HorizontalPodAutoscalerSpec 3status!:HorizontalPodAutoscalerStatus
HorizontalPodAutoscalerBehavior 1scaleUp*:HPAScalingRules 2scaleDown*:HPAScalingRules
HorizontalPodAutoscalerCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
HorizontalPodAutoscalerSpec 1scaleTargetRef!:CrossVersionObjectReference 2minReplicas*:int32 3maxReplicas!:int32 4metrics:[]MetricSpec 5behavior*:HorizontalPodAutoscalerBehavior
HorizontalPodAutoscalerStatus 1observedGeneration*:int64 2lastScaleTime*:time 3currentReplicas!:int32 4desiredReplicas!:int32 5currentMetrics!:[]MetricStatus 6conditions!:[]HorizontalPodAutoscalerCondition
MetricIdentifier 1name!:string 2selector*:meta/v1.LabelSelector
MetricSpec 1type!:string 2object*:ObjectMetricSource 3pods*:PodsMetricSource 4resource*:ResourceMetricSource 7containerResource*:ContainerResourceMetricSource 5external*:ExternalMetricSource
MetricStatus 1type!:string 2object*:ObjectMetricStatus 3pods*:PodsMetricStatus 4resource*:ResourceMetricStatus 7containerResource*:ContainerResourceMetricStatus 5external*:ExternalMetricStatus
MetricTarget 1type!:string 2value*:quantity 3averageValue*:quantity 4averageUtilization*:int32
MetricValueStatus 1value*:quantity 2averageValue*:quantity 3averageUtilization*:int32
ObjectMetricSource 1describedObject!:CrossVersionObjectReference 2target!:MetricTarget 3metric!:MetricIdentifier
ObjectMetricStatus 1metric!:MetricIdentifier 2current!:MetricValueStatus 3describedObject!:CrossVersionObjectReference
PodsMetricSource 1metric!:MetricIdentifier 2target!:MetricTarget
PodsMetricStatus 1metric!:MetricIdentifier 2current!:MetricValueStatus
ResourceMetricSource 1name!:string 2target!:MetricTarget
ResourceMetricStatus 1name!:string 2current!:MetricValueStatus`,
  "batch/v1": `
CronJob 1metadata!:meta/v1.ObjectMeta 2spec!:CronJobSpec 3status!:CronJobStatus
CronJobSpec 1schedule!:string 8timeZone*:string 2startingDeadlineSeconds*:int64 3concurrencyPolicy:string 4suspend*:bool 5jobTemplate!:JobTemplateSpec 6successfulJobsHistoryLimit*:int32 7failedJobsHistoryLimit*:int32
CronJobStatus 1active:[]core/v1.ObjectReference 4lastScheduleTime*:time 5lastSuccessfulTime*:time
Job 1metadata!:meta/v1.ObjectMeta 2spec!:JobSpec 3status!:JobStatus
JobCondition 1type!:string 2status!:string 3lastProbeTime!:time 4lastTransitionTime!:time 5reason:string 6message:string
JobSpec 1parallelism*:int32 2completions*:int32 3activeDeadlineSeconds*:int64 11podFailurePolicy*:PodFailurePolicy 16successPolicy*:SuccessPolicy 7backoffLimit*:int32 12backoffLimitPerIndex*:int32 13maxFailedIndexes*:int32 4selector*:meta/v1.LabelSelector 5manualSelector*:bool 6template!:core/v1.PodTemplateSpec 8ttlSecondsAfterFinished*:int32 9completionMode*:string 10suspend*:bool 14podReplacementPolicy*:string 15managedBy*:string
JobStatus 1conditions:[]JobCondition 2startTime*:time 3completionTime*:time 4active:int32 5succeeded:int32 6failed:int32 11terminating*:int32 7completedIndexes:string 10failedIndexes*:string 8uncountedTerminatedPods*:UncountedTerminatedPods 9ready*:int32
JobTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:JobSpec
PodFailurePolicy 1rules!:[]PodFailurePolicyRule
PodFailurePolicyOnExitCodesRequirement 1containerName*:string 2operator!:string 3values!:[]int32
PodFailurePolicyOnPodConditionsPattern 1type!:string 2status!:string
PodFailurePolicyRule 1action!:string 2onExitCodes*:PodFailurePolicyOnExitCodesRequirement 3onPodConditions:[]PodFailurePolicyOnPodConditionsPattern
SuccessPolicy 1rules!:[]SuccessPolicyRule
SuccessPolicyRule 1succeededIndexes*:string 2succeededCount*:int32
UncountedTerminatedPods 1succeeded:[]string 2failed:[]string`,
  "batch/v1beta1": `
CronJob 1metadata!:meta/v1.ObjectMeta 2spec!:CronJobSpec 3status!:CronJobStatus
CronJobSpec 1schedule!:string 8timeZone*:string 2startingDeadlineSeconds*:int64 3concurrencyPolicy:string 4suspend*:bool 5jobTemplate!:JobTemplateSpec 6successfulJobsHistoryLimit*:int32 7failedJobsHistoryLimit*:int32
CronJobStatus 1active:[]core/v1.ObjectReference 4lastScheduleTime*:time 5lastSuccessfulTime*:time
JobTemplate 1metadata!:meta/v1.ObjectMeta 2template!:JobTemplateSpec
JobTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:batch/v1.JobSpec`,
  "batch/v2alpha1": `
CronJob 1metadata!:meta/v1.ObjectMeta 2spec!:CronJobSpec 3status!:CronJobStatus
CronJobSpec 1schedule!:string 2startingDeadlineSeconds*:int64 3concurrencyPolicy:string 4suspend*:bool 5jobTemplate!:JobTemplateSpec 6successfulJobsHistoryLimit*:int32 7failedJobsHistoryLimit*:int32
CronJobStatus 1active:[]core/v1.ObjectReference 4lastScheduleTime*:time
JobTemplate 1metadata!:meta/v1.ObjectMeta 2template!:JobTemplateSpec
JobTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:batch/v1.JobSpec`,
  "certificates/v1": `
CertificateSigningRequest 1metadata!:meta/v1.ObjectMeta 2spec!:CertificateSigningRequestSpec 3status!:CertificateSigningRequestStatus
CertificateSigningRequestCondition 1type!:string 6status!:string 2reason:string 3message:string 4lastUpdateTime!:time 5lastTransitionTime!:time
CertificateSigningRequestSpec 1request!:bytes 7signerName!:string 8expirationSeconds*:int32 5usages:[]string 2username:string 3uid:string 4groups:[]string 6extra:{}strings
CertificateSigningRequestStatus 1conditions:[]CertificateSigningRequestCondition 2certificate:bytes`,
  "certificates/v1alpha1": `
ClusterTrustBundle 1metadata!:meta/v1.ObjectMeta 2spec!:ClusterTrustBundleSpec
ClusterTrustBundleSpec 1signerName:string 2trustBundle!:string`,
  "certificates/v1beta1": `
CertificateSigningRequest 1metadata!:meta/v1.ObjectMeta 2spec!:CertificateSigningRequestSpec 3status!:CertificateSigningRequestStatus
CertificateSigningRequestCondition 1type!:string 6status!:string 2reason:string 3message:string 4lastUpdateTime!:time 5lastTransitionTime!:time
CertificateSigningRequestSpec 1request!:bytes 7signerName*:string 8expirationSeconds*:int32 5usages:[]string 2username:string 3uid:string 4groups:[]string 6extra:{}strings
CertificateSigningRequestStatus 1conditions:[]CertificateSigningRequestCondition 2certificate:bytes
ClusterTrustBundle 1metadata!:meta/v1.ObjectMeta 2spec!:ClusterTrustBundleSpec
ClusterTrustBundleSpec 1signerName:string 2trustBundle!:string
PodCertificateRequest 1metadata!:meta/v1.ObjectMeta 2spec!:PodCertificateRequestSpec 3status!:PodCertificateRequestStatus
PodCertificateRequestSpec 1signerName!:string 2podName!:string 3podUID!:string 4serviceAccountName!:string 5serviceAccountUID!:string 6nodeName!:string 7nodeUID!:string 8maxExpirationSeconds*:int32 9pkixPublicKey!:bytes 10proofOfPossession!:bytes 12stubPKCS10Request!:bytes 11unverifiedUserAnnotations:{}string
PodCertificateRequestStatus 1conditions:[]meta/v1.Condition 2certificateChain:string 4notBefore*:time 5beginRefreshAt*:time 6notAfter*:time`,
  "coordination/v1": `
Lease 1metadata!:meta/v1.ObjectMeta 2spec!:LeaseSpec
LeaseSpec 1holderIdentity*:string 2leaseDurationSeconds*:int32 3acquireTime*:microtime 4renewTime*:microtime 5leaseTransitions*:int32 6strategy*:string 7preferredHolder*:string`,
  "coordination/v1alpha2": `
LeaseCandidate 1metadata!:meta/v1.ObjectMeta 2spec!:LeaseCandidateSpec
LeaseCandidateSpec 1leaseName!:string 2pingTime*:microtime 3renewTime*:microtime 4binaryVersion!:string 5emulationVersion:string 6strategy:string`,
  "coordination/v1beta1": `
Lease 1metadata!:meta/v1.ObjectMeta 2spec!:LeaseSpec
LeaseCandidate 1metadata!:meta/v1.ObjectMeta 2spec!:LeaseCandidateSpec
LeaseCandidateSpec 1leaseName!:string 2pingTime*:microtime 3renewTime*:microtime 4binaryVersion!:string 5emulationVersion:string 6strategy:string
LeaseSpec 1holderIdentity*:string 2leaseDurationSeconds*:int32 3acquireTime*:microtime 4renewTime*:microtime 5leaseTransitions*:int32 6strategy*:string 7preferredHolder*:string`,
  "core/v1": `
AWSElasticBlockStoreVolumeSource 1volumeID!:string 2fsType:string 3partition:int32 4readOnly:bool
Affinity 1nodeAffinity*:NodeAffinity 2podAffinity*:PodAffinity 3podAntiAffinity*:PodAntiAffinity
AppArmorProfile 1type!:string 2localhostProfile*:string
AttachedVolume 1name!:string 2devicePath!:string
AzureDiskVolumeSource 1diskName!:string 2diskURI!:string 3cachingMode*:string 4fsType*:string 5readOnly*:bool 6kind*:string
AzureFilePersistentVolumeSource 1secretName!:string 2shareName!:string 3readOnly:bool 4secretNamespace*!:string
AzureFileVolumeSource 1secretName!:string 2shareName!:string 3readOnly:bool
Binding 1metadata!:meta/v1.ObjectMeta 2target!:ObjectReference
CSIPersistentVolumeSource 1driver!:string 2volumeHandle!:string 3readOnly:bool 4fsType:string 5volumeAttributes:{}string 6controllerPublishSecretRef*:SecretReference 7nodeStageSecretRef*:SecretReference 8nodePublishSecretRef*:SecretReference 9controllerExpandSecretRef*:SecretReference 10nodeExpandSecretRef*:SecretReference
CSIVolumeSource 1driver!:string 2readOnly*:bool 3fsType*:string 4volumeAttributes:{}string 5nodePublishSecretRef*:LocalObjectReference
Capabilities 1add:[]string 2drop:[]string
CephFSPersistentVolumeSource 1monitors!:[]string 2path:string 3user:string 4secretFile:string 5secretRef*:SecretReference 6readOnly:bool
CephFSVolumeSource 1monitors!:[]string 2path:string 3user:string 4secretFile:string 5secretRef*:LocalObjectReference 6readOnly:bool
CinderPersistentVolumeSource 1volumeID!:string 2fsType:string 3readOnly:bool 4secretRef*:SecretReference
CinderVolumeSource 1volumeID!:string 2fsType:string 3readOnly:bool 4secretRef*:LocalObjectReference
ClaimSource 1resourceClaimName*:string 2resourceClaimTemplateName*:string
ClientIPConfig 1timeoutSeconds*:int32
ClusterTrustBundleProjection 1name*:string 2signerName*:string 3labelSelector*:meta/v1.LabelSelector 5optional*:bool 4path!:string
ComponentCondition 1type!:string 2status!:string 3message:string 4error:string
ComponentStatus 1metadata!:meta/v1.ObjectMeta 2conditions:[]ComponentCondition
ConfigMap 1metadata!:meta/v1.ObjectMeta 4immutable*:bool 2data:{}string 3binaryData:{}bytes
ConfigMapEnvSource 1:LocalObjectReference 2optional*:bool
ConfigMapKeySelector 1:LocalObjectReference 2key!:string 3optional*:bool
ConfigMapNodeConfigSource 1namespace!:string 2name!:string 3uid:string 4resourceVersion:string 5kubeletConfigKey!:string
ConfigMapProjection 1:LocalObjectReference 2items:[]KeyToPath 4optional*:bool
ConfigMapVolumeSource 1:LocalObjectReference 2items:[]KeyToPath 3defaultMode*:int32 4optional*:bool
Container 1name!:string 2image:string 3command:[]string 4args:[]string 5workingDir:string 6ports:[]ContainerPort 19envFrom:[]EnvFromSource 7env:[]EnvVar 8resources!:ResourceRequirements 23resizePolicy:[]ContainerResizePolicy 24restartPolicy*:string 25restartPolicyRules:[]ContainerRestartRule 9volumeMounts:[]VolumeMount 21volumeDevices:[]VolumeDevice 10livenessProbe*:Probe 11readinessProbe*:Probe 22startupProbe*:Probe 12lifecycle*:Lifecycle 13terminationMessagePath:string 20terminationMessagePolicy:string 14imagePullPolicy:string 15securityContext*:SecurityContext 16stdin:bool 17stdinOnce:bool 18tty:bool
ContainerExtendedResourceRequest 1containerName!:string 2resourceName!:string 3requestName!:string
ContainerImage 1names!:[]string 2sizeBytes:int64
ContainerPort 1name:string 2hostPort:int32 3containerPort!:int32 4protocol:string 5hostIP:string
ContainerResizePolicy 1resourceName!:string 2restartPolicy!:string
ContainerRestartRule 1action:string 2exitCodes*:ContainerRestartRuleOnExitCodes
ContainerRestartRuleOnExitCodes 1operator:string 2values:[]int32
ContainerState 1waiting*:ContainerStateWaiting 2running*:ContainerStateRunning 3terminated*:ContainerStateTerminated
ContainerStateRunning 1startedAt!:time
ContainerStateTerminated 1exitCode!:int32 2signal:int32 3reason:string 4message:string 5startedAt!:time 6finishedAt!:time 7containerID:string
ContainerStateWaiting 1reason:string 2message:string
ContainerStatus 1name!:string 2state!:ContainerState 3lastState!:ContainerState 4ready!:bool 5restartCount!:int32 6image!:string 7imageID!:string 8containerID:string 9started*:bool 10allocatedResources:{}quantity 11resources*:ResourceRequirements 12volumeMounts:[]VolumeMountStatus 13user*:ContainerUser 14allocatedResourcesStatus:[]ResourceStatus 15stopSignal*:string
ContainerUser 1linux*:LinuxContainerUser
DaemonEndpoint 1Port!:int32
DownwardAPIProjection 1items:[]DownwardAPIVolumeFile
DownwardAPIVolumeFile 1path!:string 2fieldRef*:ObjectFieldSelector 3resourceFieldRef*:ResourceFieldSelector 4mode*:int32
DownwardAPIVolumeSource 1items:[]DownwardAPIVolumeFile 2defaultMode*:int32
EmptyDirVolumeSource 1medium:string 2sizeLimit*:quantity
EndpointAddress 1ip!:string 3hostname:string 4nodeName*:string 2targetRef*:ObjectReference
EndpointPort 1name:string 2port!:int32 3protocol:string 4appProtocol*:string
EndpointSubset 1addresses:[]EndpointAddress 2notReadyAddresses:[]EndpointAddress 3ports:[]EndpointPort
Endpoints 1metadata!:meta/v1.ObjectMeta 2subsets:[]EndpointSubset
EnvFromSource 1prefix:string 2configMapRef*:ConfigMapEnvSource 3secretRef*:SecretEnvSource
EnvVar 1name!:string 2value:string 3valueFrom*:EnvVarSource
EnvVarSource 1fieldRef*:ObjectFieldSelector 2resourceFieldRef*:ResourceFieldSelector 3configMapKeyRef*:ConfigMapKeySelector 4secretKeyRef*:SecretKeySelector 5fileKeyRef*:FileKeySelector
EphemeralContainer 1:EphemeralContainerCommon 2targetContainerName:string
EphemeralContainerCommon 1name!:string 2image:string 3command:[]string 4args:[]string 5workingDir:string 6ports:[]ContainerPort 19envFrom:[]EnvFromSource 7env:[]EnvVar 8resources!:ResourceRequirements 23resizePolicy:[]ContainerResizePolicy 24restartPolicy*:string 25restartPolicyRules:[]ContainerRestartRule 9volumeMounts:[]VolumeMount 21volumeDevices:[]VolumeDevice 10livenessProbe*:Probe 11readinessProbe*:Probe 22startupProbe*:Probe 12lifecycle*:Lifecycle 13terminationMessagePath:string 20terminationMessagePolicy:string 14imagePullPolicy:string 15securityContext*:SecurityContext 16stdin:bool 17stdinOnce:bool 18tty:bool
EphemeralContainers 1metadata!:meta/v1.ObjectMeta 2ephemeralContainers!:[]EphemeralContainer
EphemeralVolumeSource 1volumeClaimTemplate*:PersistentVolumeClaimTemplate
Event 1metadata!:meta/v1.ObjectMeta 2involvedObject!:ObjectReference 3reason:string 4message:string 5source!:EventSource 6firstTimestamp!:time 7lastTimestamp!:time 8count:int32 9type:string 10eventTime!:microtime 11series*:EventSeries 12action:string 13related*:ObjectReference 14reportingComponent!:string 15reportingInstance!:string
EventSeries 1count:int32 2lastObservedTime!:microtime 3state*:string
EventSource 1component:string 2host:string
ExecAction 1command:[]string
FCVolumeSource 1targetWWNs:[]string 2lun*:int32 3fsType:string 4readOnly:bool 5wwids:[]string
FileKeySelector 1volumeName!:string 2path!:string 3key!:string 4optional*:bool
FlexPersistentVolumeSource 1driver!:string 2fsType:string 3secretRef*:SecretReference 4readOnly:bool 5options:{}string
FlexVolumeSource 1driver!:string 2fsType:string 3secretRef*:LocalObjectReference 4readOnly:bool 5options:{}string
FlockerVolumeSource 1datasetName:string 2datasetUUID:string
GCEPersistentDiskVolumeSource 1pdName!:string 2fsType:string 3partition:int32 4readOnly:bool
GRPCAction 1port!:int32 2service*!:string
GitRepoVolumeSource 1repository!:string 2revision:string 3directory:string
GlusterfsPersistentVolumeSource 1endpoints!:string 2path!:string 3readOnly:bool 4endpointsNamespace*:string
GlusterfsVolumeSource 1endpoints!:string 2path!:string 3readOnly:bool
HTTPGetAction 1path:string 2port!:intorstring 3host:string 4scheme:string 5httpHeaders:[]HTTPHeader
HTTPHeader 1name!:string 2value!:string
Handler 1exec*:ExecAction 2httpGet*:HTTPGetAction 3tcpSocket*:TCPSocketAction
HostAlias 1ip!:string 2hostnames:[]string
HostIP 1ip!:string
HostPathVolumeSource 1path!:string 2type*:string
ISCSIPersistentVolumeSource 1targetPortal!:string 2iqn!:string 3lun!:int32 4iscsiInterface:string 5fsType:string 6readOnly:bool 7portals:[]string 8chapAuthDiscovery:bool 11chapAuthSession:bool 10secretRef*:SecretReference 12initiatorName*:string
ISCSIVolumeSource 1targetPortal!:string 2iqn!:string 3lun!:int32 4iscsiInterface:string 5fsType:string 6readOnly:bool 7portals:[]string 8chapAuthDiscovery:bool 11chapAuthSession:bool 10secretRef*:LocalObjectReference 12initiatorName*:string
ImageVolumeSource 1reference:string 2pullPolicy:string
ImageVolumeStatus 1imageRef:string
KeyToPath 1key!:string 2path!:string 3mode*:int32
Lifecycle 1postStart*:LifecycleHandler 2preStop*:LifecycleHandler 3stopSignal*:string
LifecycleHandler 1exec*:ExecAction 2httpGet*:HTTPGetAction 3tcpSocket*:TCPSocketAction 4sleep*:SleepAction
LimitRange 1metadata!:meta/v1.ObjectMeta 2spec!:LimitRangeSpec
LimitRangeItem 1type!:string 2max:{}quantity 3min:{}quantity 4default:{}quantity 5defaultRequest:{}quantity 6maxLimitRequestRatio:{}quantity
LimitRangeSpec 1limits!:[]LimitRangeItem
LinuxContainerUser 1uid!:int64 2gid!:int64 3supplementalGroups:[]int64
LoadBalancerIngress 1ip:string 2hostname:string 3ipMode*:string 4ports:[]PortStatus
LoadBalancerStatus 1ingress:[]LoadBalancerIngress
LocalObjectReference 1name:string
LocalVolumeSource 1path!:string 2fsType*:string
ModifyVolumeStatus 1targetVolumeAttributesClassName:string 2status!:string
NFSVolumeSource 1server!:string 2path!:string 3readOnly:bool
Namespace 1metadata!:meta/v1.ObjectMeta 2spec!:NamespaceSpec 3status!:NamespaceStatus
NamespaceCondition 1type!:string 2status!:string 4lastTransitionTime!:time 5reason:string 6message:string
NamespaceSpec 1finalizers:[]string
NamespaceStatus 1phase:string 2conditions:[]NamespaceCondition
Node 1metadata!:meta/v1.ObjectMeta 2spec!:NodeSpec 3status!:NodeStatus
NodeAddress 1type!:string 2address!:string
NodeAffinity 1requiredDuringSchedulingIgnoredDuringExecution*:NodeSelector 2preferredDuringSchedulingIgnoredDuringExecution:[]PreferredSchedulingTerm
NodeAllocatableResourceClaimStatus 1resourceClaimName!:string 2containers:[]string 3resources!:{}quantity
NodeCondition 1type!:string 2status!:string 3lastHeartbeatTime!:time 4lastTransitionTime!:time 5reason:string 6message:string
NodeConfigSource 2configMap*:ConfigMapNodeConfigSource
NodeConfigStatus 1assigned*:NodeConfigSource 2active*:NodeConfigSource 3lastKnownGood*:NodeConfigSource 4error:string
NodeDaemonEndpoints 1kubeletEndpoint!:DaemonEndpoint
NodeFeatures 1supplementalGroupsPolicy*:bool
NodeRuntimeHandler 1name!:string 2features*:NodeRuntimeHandlerFeatures
NodeRuntimeHandlerFeatures 1recursiveReadOnlyMounts*:bool 2userNamespaces*:bool
NodeSelector 1nodeSelectorTerms!:[]NodeSelectorTerm
NodeSelectorRequirement 1key!:string 2operator!:string 3values:[]string
NodeSelectorTerm 1matchExpressions:[]NodeSelectorRequirement 2matchFields:[]NodeSelectorRequirement
NodeSpec 1podCIDR:string 7podCIDRs:[]string 3providerID:string 4unschedulable:bool 5taints:[]Taint 6configSource*:NodeConfigSource 2externalID:string
NodeStatus 1capacity:{}quantity 2allocatable:{}quantity 3phase:string 4conditions:[]NodeCondition 5addresses:[]NodeAddress 6daemonEndpoints!:NodeDaemonEndpoints 7nodeInfo!:NodeSystemInfo 8images:[]ContainerImage 9volumesInUse:[]string 10volumesAttached:[]AttachedVolume 11config*:NodeConfigStatus 12runtimeHandlers:[]NodeRuntimeHandler 13features*:NodeFeatures 14declaredFeatures:[]string
NodeSwapStatus 1capacity*:int64
NodeSystemInfo 1machineID!:string 2systemUUID!:string 3bootID!:string 4kernelVersion!:string 5osImage!:string 6containerRuntimeVersion!:string 7kubeletVersion!:string 8kubeProxyVersion!:string 9operatingSystem!:string 10architecture!:string 11swap*:NodeSwapStatus
ObjectFieldSelector 1apiVersion:string 2fieldPath!:string
ObjectReference 1kind:string 2namespace:string 3name:string 4uid:string 5apiVersion:string 6resourceVersion:string 7fieldPath:string
PersistentVolume 1metadata!:meta/v1.ObjectMeta 2spec!:PersistentVolumeSpec 3status!:PersistentVolumeStatus
PersistentVolumeClaim 1metadata!:meta/v1.ObjectMeta 2spec!:PersistentVolumeClaimSpec 3status!:PersistentVolumeClaimStatus
PersistentVolumeClaimCondition 1type!:string 2status!:string 3lastProbeTime!:time 4lastTransitionTime!:time 5reason:string 6message:string
PersistentVolumeClaimSpec 1accessModes:[]string 4selector*:meta/v1.LabelSelector 2resources!:VolumeResourceRequirements 3volumeName:string 5storageClassName*:string 6volumeMode*:string 7dataSource*:TypedLocalObjectReference 8dataSourceRef*:TypedObjectReference 9volumeAttributesClassName*:string
PersistentVolumeClaimStatus 1phase:string 2accessModes:[]string 3capacity:{}quantity 4conditions:[]PersistentVolumeClaimCondition 5allocatedResources:{}quantity 7allocatedResourceStatuses:{}string 8currentVolumeAttributesClassName*:string 9modifyVolumeStatus*:ModifyVolumeStatus 6resizeStatus*:string
PersistentVolumeClaimTemplate 1metadata!:meta/v1.ObjectMeta 2spec!:PersistentVolumeClaimSpec
PersistentVolumeClaimVolumeSource 1claimName!:string 2readOnly:bool
PersistentVolumeSource 1gcePersistentDisk*:GCEPersistentDiskVolumeSource 2awsElasticBlockStore*:AWSElasticBlockStoreVolumeSource 3hostPath*:HostPathVolumeSource 4glusterfs*:GlusterfsPersistentVolumeSource 5nfs*:NFSVolumeSource 6rbd*:RBDPersistentVolumeSource 7iscsi*:ISCSIPersistentVolumeSource 8cinder*:CinderPersistentVolumeSource 9cephfs*:CephFSPersistentVolumeSource 10fc*:FCVolumeSource 11flocker*:FlockerVolumeSource 12flexVolume*:FlexPersistentVolumeSource 13azureFile*:AzureFilePersistentVolumeSource 14vsphereVolume*:VsphereVirtualDiskVolumeSource 15quobyte*:QuobyteVolumeSource 16azureDisk*:AzureDiskVolumeSource 17photonPersistentDisk*:PhotonPersistentDiskVolumeSource 18portworxVolume*:PortworxVolumeSource 19scaleIO*:ScaleIOPersistentVolumeSource 20local*:LocalVolumeSource 21storageos*:StorageOSPersistentVolumeSource 22csi*:CSIPersistentVolumeSource
PersistentVolumeSpec 1capacity:{}quantity 2:PersistentVolumeSource 3accessModes:[]string 4claimRef*:ObjectReference 5persistentVolumeReclaimPolicy:string 6storageClassName:string 7mountOptions:[]string 8volumeMode*:string 9nodeAffinity*:VolumeNodeAffinity 10volumeAttributesClassName*:string
PersistentVolumeStatus 1phase:string 2message:string 3reason:string 4lastPhaseTransitionTime*:time
PhotonPersistentDiskVolumeSource 1pdID!:string 2fsType:string
Pod 1metadata!:meta/v1.ObjectMeta 2spec!:PodSpec 3status!:PodStatus
PodAffinity 1requiredDuringSchedulingIgnoredDuringExecution:[]PodAffinityTerm 2preferredDuringSchedulingIgnoredDuringExecution:[]WeightedPodAffinityTerm
PodAffinityTerm 1labelSelector*:meta/v1.LabelSelector 2namespaces:[]string 3topologyKey!:string 4namespaceSelector*:meta/v1.LabelSelector 5matchLabelKeys:[]string 6mismatchLabelKeys:[]string
PodAntiAffinity 1requiredDuringSchedulingIgnoredDuringExecution:[]PodAffinityTerm 2preferredDuringSchedulingIgnoredDuringExecution:[]WeightedPodAffinityTerm
PodCertificateProjection 1signerName:string 2keyType:string 3maxExpirationSeconds*:int32 4credentialBundlePath:string 5keyPath:string 6certificateChainPath:string 7userAnnotations:{}string
PodCondition 1type!:string 7observedGeneration:int64 2status!:string 3lastProbeTime!:time 4lastTransitionTime!:time 5reason:string 6message:string
PodDNSConfig 1nameservers:[]string 2searches:[]string 3options:[]PodDNSConfigOption
PodDNSConfigOption 1name:string 2value*:string
PodExtendedResourceClaimStatus 1requestMappings!:[]ContainerExtendedResourceRequest 2resourceClaimName!:string
PodIP 1ip!:string
PodOS 1name!:string
PodReadinessGate 1conditionType!:string
PodResourceClaim 1name!:string 3resourceClaimName*:string 4resourceClaimTemplateName*:string 2source*:ClaimSource
PodResourceClaimStatus 1name!:string 2resourceClaimName*:string
PodSchedulingGate 1name!:string
PodSchedulingGroup 1podGroupName*:string
PodSecurityContext 1seLinuxOptions*:SELinuxOptions 8windowsOptions*:WindowsSecurityContextOptions 2runAsUser*:int64 6runAsGroup*:int64 3runAsNonRoot*:bool 4supplementalGroups:[]int64 12supplementalGroupsPolicy*:string 5fsGroup*:int64 7sysctls:[]Sysctl 9fsGroupChangePolicy*:string 10seccompProfile*:SeccompProfile 11appArmorProfile*:AppArmorProfile 13seLinuxChangePolicy*:string
PodSpec 1volumes:[]Volume 20initContainers:[]Container 2containers!:[]Container 34ephemeralContainers:[]EphemeralContainer 3restartPolicy:string 4terminationGracePeriodSeconds*:int64 5activeDeadlineSeconds*:int64 6dnsPolicy:string 7nodeSelector:{}string 8serviceAccountName:string 9serviceAccount:string 21automountServiceAccountToken*:bool 10nodeName:string 11hostNetwork:bool 12hostPID:bool 13hostIPC:bool 27shareProcessNamespace*:bool 14securityContext*:PodSecurityContext 15imagePullSecrets:[]LocalObjectReference 16hostname:string 17subdomain:string 18affinity*:Affinity 19schedulerName:string 22tolerations:[]Toleration 23hostAliases:[]HostAlias 24priorityClassName:string 25priority*:int32 26dnsConfig*:PodDNSConfig 28readinessGates:[]PodReadinessGate 29runtimeClassName*:string 30enableServiceLinks*:bool 31preemptionPolicy*:string 32overhead:{}quantity 33topologySpreadConstraints:[]TopologySpreadConstraint 35setHostnameAsFQDN*:bool 36os*:PodOS 37hostUsers*:bool 38schedulingGates:[]PodSchedulingGate 39resourceClaims:[]PodResourceClaim 40resources*:ResourceRequirements 41hostnameOverride*:string 43schedulingGroup*:PodSchedulingGroup
PodStatus 17observedGeneration:int64 1phase:string 2conditions:[]PodCondition 3message:string 4reason:string 11nominatedNodeName:string 5hostIP:string 16hostIPs:[]HostIP 6podIP:string 12podIPs:[]PodIP 7startTime*:time 10initContainerStatuses:[]ContainerStatus 8containerStatuses:[]ContainerStatus 9qosClass:string 13ephemeralContainerStatuses:[]ContainerStatus 14resize:string 15resourceClaimStatuses:[]PodResourceClaimStatus 18extendedResourceClaimStatus*:PodExtendedResourceClaimStatus 19allocatedResources:{}quantity 20resources*:ResourceRequirements 21nodeAllocatableResourceClaimStatuses:[]NodeAllocatableResourceClaimStatus
PodStatusResult 1metadata!:meta/v1.ObjectMeta 2status!:PodStatus
PodTemplate 1metadata!:meta/v1.ObjectMeta 2template!:PodTemplateSpec
PodTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:PodSpec
PortStatus 1port!:int32 2protocol!:string 3error*:string
PortworxVolumeSource 1volumeID!:string 2fsType:string 3readOnly:bool
PreferredSchedulingTerm 1weight!:int32 2preference!:NodeSelectorTerm
Probe 1:ProbeHandler 2initialDelaySeconds:int32 3timeoutSeconds:int32 4periodSeconds:int32 5successThreshold:int32 6failureThreshold:int32 7terminationGracePeriodSeconds*:int64
ProbeHandler 1exec*:ExecAction 2httpGet*:HTTPGetAction 3tcpSocket*:TCPSocketAction 4grpc*:GRPCAction
ProjectedVolumeSource 1sources!:[]VolumeProjection 2defaultMode*:int32
QuobyteVolumeSource 1registry!:string 2volume!:string 3readOnly:bool 4user:string 5group:string 6tenant:string
RBDPersistentVolumeSource 1monitors!:[]string 2image!:string 3fsType:string 4pool:string 5user:string 6keyring:string 7secretRef*:SecretReference 8readOnly:bool
RBDVolumeSource 1monitors!:[]string 2image!:string 3fsType:string 4pool:string 5user:string 6keyring:string 7secretRef*:LocalObjectReference 8readOnly:bool
RangeAllocation 1metadata!:meta/v1.ObjectMeta 2range!:string 3data!:bytes
ReplicationController 1metadata!:meta/v1.ObjectMeta 2spec!:ReplicationControllerSpec 3status!:ReplicationControllerStatus
ReplicationControllerCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
ReplicationControllerSpec 1replicas*:int32 4minReadySeconds:int32 2selector:{}string 3template*:PodTemplateSpec
ReplicationControllerStatus 1replicas!:int32 2fullyLabeledReplicas:int32 4readyReplicas:int32 5availableReplicas:int32 3observedGeneration:int64 6conditions:[]ReplicationControllerCondition
ResourceClaim 1name!:string 2request:string
ResourceFieldSelector 1containerName:string 2resource!:string 3divisor!:quantity
ResourceHealth 1resourceID!:string 2health:string 6message*:string
ResourceQuota 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceQuotaSpec 3status!:ResourceQuotaStatus
ResourceQuotaSpec 1hard:{}quantity 2scopes:[]string 3scopeSelector*:ScopeSelector
ResourceQuotaStatus 1hard:{}quantity 2used:{}quantity
ResourceRequirements 1limits:{}quantity 2requests:{}quantity 3claims:[]ResourceClaim
ResourceStatus 1name!:string 2resources:[]ResourceHealth
SELinuxOptions 1user:string 2role:string 3type:string 4level:string
ScaleIOPersistentVolumeSource 1gateway!:string 2system!:string 3secretRef*!:SecretReference 4sslEnabled:bool 5protectionDomain:string 6storagePool:string 7storageMode:string 8volumeName:string 9fsType:string 10readOnly:bool
ScaleIOVolumeSource 1gateway!:string 2system!:string 3secretRef*!:LocalObjectReference 4sslEnabled:bool 5protectionDomain:string 6storagePool:string 7storageMode:string 8volumeName:string 9fsType:string 10readOnly:bool
ScopeSelector 1matchExpressions:[]ScopedResourceSelectorRequirement
ScopedResourceSelectorRequirement 1scopeName!:string 2operator!:string 3values:[]string
SeccompProfile 1type!:string 2localhostProfile*:string
Secret 1metadata!:meta/v1.ObjectMeta 5immutable*:bool 2data:{}bytes 4stringData:{}string 3type:string
SecretEnvSource 1:LocalObjectReference 2optional*:bool
SecretKeySelector 1:LocalObjectReference 2key!:string 3optional*:bool
SecretProjection 1:LocalObjectReference 2items:[]KeyToPath 4optional*:bool
SecretReference 1name:string 2namespace:string
SecretVolumeSource 1secretName:string 2items:[]KeyToPath 3defaultMode*:int32 4optional*:bool
SecurityContext 1capabilities*:Capabilities 2privileged*:bool 3seLinuxOptions*:SELinuxOptions 10windowsOptions*:WindowsSecurityContextOptions 4runAsUser*:int64 8runAsGroup*:int64 5runAsNonRoot*:bool 6readOnlyRootFilesystem*:bool 7allowPrivilegeEscalation*:bool 9procMount*:string 11seccompProfile*:SeccompProfile 12appArmorProfile*:AppArmorProfile
Service 1metadata!:meta/v1.ObjectMeta 2spec!:ServiceSpec 3status!:ServiceStatus
ServiceAccount 1metadata!:meta/v1.ObjectMeta 2secrets:[]ObjectReference 3imagePullSecrets:[]LocalObjectReference 4automountServiceAccountToken*:bool
ServiceAccountTokenProjection 1audience:string 2expirationSeconds*:int64 3path!:string
ServicePort 1name:string 2protocol:string 6appProtocol*:string 3port!:int32 4targetPort!:intorstring 5nodePort:int32
ServiceSpec 1ports:[]ServicePort 2selector:{}string 3clusterIP:string 18clusterIPs:[]string 4type:string 5externalIPs:[]string 7sessionAffinity:string 8loadBalancerIP:string 9loadBalancerSourceRanges:[]string 10externalName:string 11externalTrafficPolicy:string 12healthCheckNodePort:int32 13publishNotReadyAddresses:bool 14sessionAffinityConfig*:SessionAffinityConfig 19ipFamilies:[]string 17ipFamilyPolicy*:string 20allocateLoadBalancerNodePorts*:bool 21loadBalancerClass*:string 22internalTrafficPolicy*:string 23trafficDistribution*:string 16topologyKeys*:[]string 15ipFamily*:string
ServiceStatus 1loadBalancer!:LoadBalancerStatus 2conditions:[]meta/v1.Condition
SessionAffinityConfig 1clientIP*:ClientIPConfig
SleepAction 1seconds!:int64
StorageOSPersistentVolumeSource 1volumeName:string 2volumeNamespace:string 3fsType:string 4readOnly:bool 5secretRef*:ObjectReference
StorageOSVolumeSource 1volumeName:string 2volumeNamespace:string 3fsType:string 4readOnly:bool 5secretRef*:LocalObjectReference
Sysctl 1name!:string 2value!:string
TCPSocketAction 1port!:intorstring 2host:string
Taint 1key!:string 2value:string 3effect!:string 4timeAdded*:time
Toleration 1key:string 2operator:string 3value:string 4effect:string 5tolerationSeconds*:int64
TopologySelectorLabelRequirement 1key!:string 2values!:[]string
TopologySelectorTerm 1matchLabelExpressions:[]TopologySelectorLabelRequirement
TopologySpreadConstraint 1maxSkew!:int32 2topologyKey!:string 3whenUnsatisfiable!:string 4labelSelector*:meta/v1.LabelSelector 5minDomains*:int32 6nodeAffinityPolicy*:string 7nodeTaintsPolicy*:string 8matchLabelKeys:[]string
TypedLocalObjectReference 1apiGroup*!:string 2kind!:string 3name!:string
TypedObjectReference 1apiGroup*!:string 2kind!:string 3name!:string 4namespace*:string
Volume 1name!:string 2:VolumeSource
VolumeDevice 1name!:string 2devicePath!:string
VolumeMount 1name!:string 2readOnly:bool 7recursiveReadOnly*:string 3mountPath!:string 4subPath:string 5mountPropagation*:string 6subPathExpr:string
VolumeMountStatus 1name!:string 2mountPath!:string 3readOnly:bool 4recursiveReadOnly*:string 5volumeStatus*:VolumeStatus
VolumeNodeAffinity 1required*:NodeSelector
VolumeProjection 1secret*:SecretProjection 2downwardAPI*:DownwardAPIProjection 3configMap*:ConfigMapProjection 4serviceAccountToken*:ServiceAccountTokenProjection 5clusterTrustBundle*:ClusterTrustBundleProjection 6podCertificate*:PodCertificateProjection
VolumeResourceRequirements 1limits:{}quantity 2requests:{}quantity
VolumeSource 1hostPath*:HostPathVolumeSource 2emptyDir*:EmptyDirVolumeSource 3gcePersistentDisk*:GCEPersistentDiskVolumeSource 4awsElasticBlockStore*:AWSElasticBlockStoreVolumeSource 5gitRepo*:GitRepoVolumeSource 6secret*:SecretVolumeSource 7nfs*:NFSVolumeSource 8iscsi*:ISCSIVolumeSource 9glusterfs*:GlusterfsVolumeSource 10persistentVolumeClaim*:PersistentVolumeClaimVolumeSource 11rbd*:RBDVolumeSource 12flexVolume*:FlexVolumeSource 13cinder*:CinderVolumeSource 14cephfs*:CephFSVolumeSource 15flocker*:FlockerVolumeSource 16downwardAPI*:DownwardAPIVolumeSource 17fc*:FCVolumeSource 18azureFile*:AzureFileVolumeSource 19configMap*:ConfigMapVolumeSource 20vsphereVolume*:VsphereVirtualDiskVolumeSource 21quobyte*:QuobyteVolumeSource 22azureDisk*:AzureDiskVolumeSource 23photonPersistentDisk*:PhotonPersistentDiskVolumeSource 26projected*:ProjectedVolumeSource 24portworxVolume*:PortworxVolumeSource 25scaleIO*:ScaleIOVolumeSource 27storageos*:StorageOSVolumeSource 28csi*:CSIVolumeSource 29ephemeral*:EphemeralVolumeSource 30image*:ImageVolumeSource
VolumeStatus 1image*:ImageVolumeStatus
VsphereVirtualDiskVolumeSource 1volumePath!:string 2fsType:string 3storagePolicyName:string 4storagePolicyID:string
WeightedPodAffinityTerm 1weight!:int32 2podAffinityTerm!:PodAffinityTerm
WindowsSecurityContextOptions 1gmsaCredentialSpecName*:string 2gmsaCredentialSpec*:string 3runAsUserName*:string 4hostProcess*:bool`,
  "discovery/v1": `
Endpoint 1addresses!:[]string 2conditions!:EndpointConditions 3hostname*:string 4targetRef*:core/v1.ObjectReference 5deprecatedTopology:{}string 6nodeName*:string 7zone*:string 8hints*:EndpointHints
EndpointConditions 1ready*:bool 2serving*:bool 3terminating*:bool
EndpointHints 1forZones:[]ForZone 2forNodes:[]ForNode
EndpointPort 1name*:string 2protocol*:string 3port*:int32 4appProtocol*:string
EndpointSlice 1metadata!:meta/v1.ObjectMeta 4addressType!:string 2endpoints!:[]Endpoint 3ports!:[]EndpointPort
ForNode 1name!:string
ForZone 1name!:string`,
  "discovery/v1alpha1": `
Endpoint 1addresses!:[]string 2conditions!:EndpointConditions 3hostname*:string 4targetRef*:core/v1.ObjectReference 5topology:{}string
EndpointConditions 1ready*:bool
EndpointPort 1name*:string 2protocol*:string 3port*:int32 4appProtocol*:string
EndpointSlice 1metadata!:meta/v1.ObjectMeta 4addressType!:string 2endpoints!:[]Endpoint 3ports!:[]EndpointPort`,
  "discovery/v1beta1": `
Endpoint 1addresses!:[]string 2conditions!:EndpointConditions 3hostname*:string 4targetRef*:core/v1.ObjectReference 5topology:{}string 6nodeName*:string 7hints*:EndpointHints
EndpointConditions 1ready*:bool 2serving*:bool 3terminating*:bool
EndpointHints 1forZones:[]ForZone 2forNodes:[]ForNode
EndpointPort 1name*:string 2protocol*:string 3port*:int32 4appProtocol*:string
EndpointSlice 1metadata!:meta/v1.ObjectMeta 4addressType!:string 2endpoints!:[]Endpoint 3ports!:[]EndpointPort
ForNode 1name!:string
ForZone 1name!:string`,
  "events/v1": `
Event 1metadata!:meta/v1.ObjectMeta 2eventTime!:microtime 3series*:EventSeries 4reportingController:string 5reportingInstance:string 6action:string 7reason:string 8regarding!:core/v1.ObjectReference 9related*:core/v1.ObjectReference 10note:string 11type:string 12deprecatedSource!:core/v1.EventSource 13deprecatedFirstTimestamp!:time 14deprecatedLastTimestamp!:time 15deprecatedCount:int32
EventSeries 1count!:int32 2lastObservedTime!:microtime`,
  "events/v1beta1": `
Event 1metadata!:meta/v1.ObjectMeta 2eventTime!:microtime 3series*:EventSeries 4reportingController:string 5reportingInstance:string 6action:string 7reason:string 8regarding!:core/v1.ObjectReference 9related*:core/v1.ObjectReference 10note:string 11type:string 12deprecatedSource!:core/v1.EventSource 13deprecatedFirstTimestamp!:time 14deprecatedLastTimestamp!:time 15deprecatedCount:int32
EventSeries 1count!:int32 2lastObservedTime!:microtime 3state*:string`,
  "extensions/v1beta1": `
AllowedCSIDriver 1name!:string
AllowedFlexVolume 1driver!:string
AllowedHostPath 1pathPrefix:string 2readOnly:bool
DaemonSet 1metadata!:meta/v1.ObjectMeta 2spec!:DaemonSetSpec 3status!:DaemonSetStatus
DaemonSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
DaemonSetSpec 1selector*:meta/v1.LabelSelector 2template!:core/v1.PodTemplateSpec 3updateStrategy!:DaemonSetUpdateStrategy 4minReadySeconds:int32 5templateGeneration:int64 6revisionHistoryLimit*:int32
DaemonSetStatus 1currentNumberScheduled!:int32 2numberMisscheduled!:int32 3desiredNumberScheduled!:int32 4numberReady!:int32 5observedGeneration:int64 6updatedNumberScheduled:int32 7numberAvailable:int32 8numberUnavailable:int32 9collisionCount*:int32 10conditions:[]DaemonSetCondition
DaemonSetUpdateStrategy 1type:string 2rollingUpdate*:RollingUpdateDaemonSet
Deployment 1metadata!:meta/v1.ObjectMeta 2spec!:DeploymentSpec 3status!:DeploymentStatus
DeploymentCondition 1type!:string 2status!:string 6lastUpdateTime!:time 7lastTransitionTime!:time 4reason:string 5message:string
DeploymentSpec 1replicas*:int32 2selector*:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec 4strategy!:DeploymentStrategy 5minReadySeconds:int32 6revisionHistoryLimit*:int32 7paused:bool 8rollbackTo*:RollbackConfig 9progressDeadlineSeconds*:int32
DeploymentStatus 1observedGeneration:int64 2replicas:int32 3updatedReplicas:int32 7readyReplicas:int32 4availableReplicas:int32 5unavailableReplicas:int32 9terminatingReplicas*:int32 6conditions:[]DeploymentCondition 8collisionCount*:int32
DeploymentStrategy 1type:string 2rollingUpdate*:RollingUpdateDeployment
FSGroupStrategyOptions 1rule:string 2ranges:[]IDRange
HTTPIngressPath 1path:string 3pathType*:string 2backend!:IngressBackend
HTTPIngressRuleValue 1paths!:[]HTTPIngressPath
HostPortRange 1min!:int32 2max!:int32
IDRange 1min!:int64 2max!:int64
IPBlock 1cidr!:string 2except:[]string
Ingress 1metadata!:meta/v1.ObjectMeta 2spec!:IngressSpec 3status!:IngressStatus
IngressBackend 1serviceName:string 2servicePort!:intorstring 3resource*:core/v1.TypedLocalObjectReference
IngressLoadBalancerIngress 1ip:string 2hostname:string 4ports:[]IngressPortStatus
IngressLoadBalancerStatus 1ingress:[]IngressLoadBalancerIngress
IngressPortStatus 1port!:int32 2protocol!:string 3error*:string
IngressRule 1host:string 2:IngressRuleValue
IngressRuleValue 1http*:HTTPIngressRuleValue
IngressSpec 4ingressClassName*:string 1backend*:IngressBackend 2tls:[]IngressTLS 3rules:[]IngressRule
IngressStatus 1loadBalancer!:IngressLoadBalancerStatus
IngressTLS 1hosts:[]string 2secretName:string
NetworkPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:NetworkPolicySpec 3status*:NetworkPolicyStatus
NetworkPolicyEgressRule 1ports:[]NetworkPolicyPort 2to:[]NetworkPolicyPeer
NetworkPolicyIngressRule 1ports:[]NetworkPolicyPort 2from:[]NetworkPolicyPeer
NetworkPolicyPeer 1podSelector*:meta/v1.LabelSelector 2namespaceSelector*:meta/v1.LabelSelector 3ipBlock*:IPBlock
NetworkPolicyPort 1protocol*:string 2port*:intorstring 3endPort*:int32
NetworkPolicySpec 1podSelector!:meta/v1.LabelSelector 2ingress:[]NetworkPolicyIngressRule 3egress:[]NetworkPolicyEgressRule 4policyTypes:[]string
NetworkPolicyStatus 1conditions:[]meta/v1.Condition
PodSecurityPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:PodSecurityPolicySpec
PodSecurityPolicySpec 1privileged:bool 2defaultAddCapabilities:[]string 3requiredDropCapabilities:[]string 4allowedCapabilities:[]string 5volumes:[]string 6hostNetwork:bool 7hostPorts:[]HostPortRange 8hostPID:bool 9hostIPC:bool 10seLinux!:SELinuxStrategyOptions 11runAsUser!:RunAsUserStrategyOptions 22runAsGroup*:RunAsGroupStrategyOptions 12supplementalGroups!:SupplementalGroupsStrategyOptions 13fsGroup!:FSGroupStrategyOptions 14readOnlyRootFilesystem:bool 15defaultAllowPrivilegeEscalation*:bool 16allowPrivilegeEscalation*:bool 17allowedHostPaths:[]AllowedHostPath 18allowedFlexVolumes:[]AllowedFlexVolume 23allowedCSIDrivers:[]AllowedCSIDriver 19allowedUnsafeSysctls:[]string 20forbiddenSysctls:[]string 21allowedProcMountTypes:[]string 24runtimeClass*:RuntimeClassStrategyOptions
ReplicaSet 1metadata!:meta/v1.ObjectMeta 2spec!:ReplicaSetSpec 3status!:ReplicaSetStatus
ReplicaSetCondition 1type!:string 2status!:string 3lastTransitionTime!:time 4reason:string 5message:string
ReplicaSetSpec 1replicas*:int32 4minReadySeconds:int32 2selector*:meta/v1.LabelSelector 3template!:core/v1.PodTemplateSpec
ReplicaSetStatus 1replicas!:int32 2fullyLabeledReplicas:int32 4readyReplicas:int32 5availableReplicas:int32 7terminatingReplicas*:int32 3observedGeneration:int64 6conditions:[]ReplicaSetCondition
RollbackConfig 1revision:int64
RollingUpdateDaemonSet 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RollingUpdateDeployment 1maxUnavailable*:intorstring 2maxSurge*:intorstring
RunAsGroupStrategyOptions 1rule!:string 2ranges:[]IDRange
RunAsUserStrategyOptions 1rule!:string 2ranges:[]IDRange
RuntimeClassStrategyOptions 1allowedRuntimeClassNames!:[]string 2defaultRuntimeClassName*:string
SELinuxStrategyOptions 1rule!:string 2seLinuxOptions*:core/v1.SELinuxOptions
Scale 1metadata!:meta/v1.ObjectMeta 2spec!:ScaleSpec 3status!:ScaleStatus
ScaleSpec 1replicas:int32
ScaleStatus 1replicas!:int32 2selector:{}string 3targetSelector:string
SupplementalGroupsStrategyOptions 1rule:string 2ranges:[]IDRange`,
  "flowcontrol/v1": `
ExemptPriorityLevelConfiguration 1nominalConcurrencyShares*:int32 2lendablePercent*:int32
FlowDistinguisherMethod 1type!:string
FlowSchema 1metadata!:meta/v1.ObjectMeta 2spec!:FlowSchemaSpec 3status!:FlowSchemaStatus
FlowSchemaCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
FlowSchemaSpec 1priorityLevelConfiguration!:PriorityLevelConfigurationReference 2matchingPrecedence!:int32 3distinguisherMethod*:FlowDistinguisherMethod 4rules:[]PolicyRulesWithSubjects
FlowSchemaStatus 1conditions:[]FlowSchemaCondition
GroupSubject 1name!:string
LimitResponse 1type!:string 2queuing*:QueuingConfiguration
LimitedPriorityLevelConfiguration 1nominalConcurrencyShares*!:int32 2limitResponse!:LimitResponse 3lendablePercent*:int32 4borrowingLimitPercent*:int32
NonResourcePolicyRule 1verbs!:[]string 6nonResourceURLs!:[]string
PolicyRulesWithSubjects 1subjects!:[]Subject 2resourceRules:[]ResourcePolicyRule 3nonResourceRules:[]NonResourcePolicyRule
PriorityLevelConfiguration 1metadata!:meta/v1.ObjectMeta 2spec!:PriorityLevelConfigurationSpec 3status!:PriorityLevelConfigurationStatus
PriorityLevelConfigurationCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
PriorityLevelConfigurationReference 1name!:string
PriorityLevelConfigurationSpec 1type!:string 2limited*:LimitedPriorityLevelConfiguration 3exempt*:ExemptPriorityLevelConfiguration
PriorityLevelConfigurationStatus 1conditions:[]PriorityLevelConfigurationCondition
QueuingConfiguration 1queues!:int32 2handSize!:int32 3queueLengthLimit!:int32
ResourcePolicyRule 1verbs!:[]string 2apiGroups!:[]string 3resources!:[]string 4clusterScope:bool 5namespaces!:[]string
ServiceAccountSubject 1namespace!:string 2name!:string
Subject 1kind!:string 2user*:UserSubject 3group*:GroupSubject 4serviceAccount*:ServiceAccountSubject
UserSubject 1name!:string`,
  "flowcontrol/v1alpha1": `
FlowDistinguisherMethod 1type!:string
FlowSchema 1metadata!:meta/v1.ObjectMeta 2spec!:FlowSchemaSpec 3status!:FlowSchemaStatus
FlowSchemaCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
FlowSchemaSpec 1priorityLevelConfiguration!:PriorityLevelConfigurationReference 2matchingPrecedence!:int32 3distinguisherMethod*:FlowDistinguisherMethod 4rules:[]PolicyRulesWithSubjects
FlowSchemaStatus 1conditions:[]FlowSchemaCondition
GroupSubject 1name!:string
LimitResponse 1type!:string 2queuing*:QueuingConfiguration
LimitedPriorityLevelConfiguration 1assuredConcurrencyShares!:int32 2limitResponse!:LimitResponse
NonResourcePolicyRule 1verbs!:[]string 6nonResourceURLs!:[]string
PolicyRulesWithSubjects 1subjects!:[]Subject 2resourceRules:[]ResourcePolicyRule 3nonResourceRules:[]NonResourcePolicyRule
PriorityLevelConfiguration 1metadata!:meta/v1.ObjectMeta 2spec!:PriorityLevelConfigurationSpec 3status!:PriorityLevelConfigurationStatus
PriorityLevelConfigurationCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
PriorityLevelConfigurationReference 1name!:string
PriorityLevelConfigurationSpec 1type!:string 2limited*:LimitedPriorityLevelConfiguration
PriorityLevelConfigurationStatus 1conditions:[]PriorityLevelConfigurationCondition
QueuingConfiguration 1queues!:int32 2handSize!:int32 3queueLengthLimit!:int32
ResourcePolicyRule 1verbs!:[]string 2apiGroups!:[]string 3resources!:[]string 4clusterScope:bool 5namespaces!:[]string
ServiceAccountSubject 1namespace!:string 2name!:string
Subject 1kind!:string 2user*:UserSubject 3group*:GroupSubject 4serviceAccount*:ServiceAccountSubject
UserSubject 1name!:string`,
  "flowcontrol/v1beta1": `
ExemptPriorityLevelConfiguration 1nominalConcurrencyShares*:int32 2lendablePercent*:int32
FlowDistinguisherMethod 1type!:string
FlowSchema 1metadata!:meta/v1.ObjectMeta 2spec!:FlowSchemaSpec 3status!:FlowSchemaStatus
FlowSchemaCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
FlowSchemaSpec 1priorityLevelConfiguration!:PriorityLevelConfigurationReference 2matchingPrecedence!:int32 3distinguisherMethod*:FlowDistinguisherMethod 4rules:[]PolicyRulesWithSubjects
FlowSchemaStatus 1conditions:[]FlowSchemaCondition
GroupSubject 1name!:string
LimitResponse 1type!:string 2queuing*:QueuingConfiguration
LimitedPriorityLevelConfiguration 1assuredConcurrencyShares!:int32 2limitResponse!:LimitResponse 3lendablePercent*:int32 4borrowingLimitPercent*:int32
NonResourcePolicyRule 1verbs!:[]string 6nonResourceURLs!:[]string
PolicyRulesWithSubjects 1subjects!:[]Subject 2resourceRules:[]ResourcePolicyRule 3nonResourceRules:[]NonResourcePolicyRule
PriorityLevelConfiguration 1metadata!:meta/v1.ObjectMeta 2spec!:PriorityLevelConfigurationSpec 3status!:PriorityLevelConfigurationStatus
PriorityLevelConfigurationCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
PriorityLevelConfigurationReference 1name!:string
PriorityLevelConfigurationSpec 1type!:string 2limited*:LimitedPriorityLevelConfiguration 3exempt*:ExemptPriorityLevelConfiguration
PriorityLevelConfigurationStatus 1conditions:[]PriorityLevelConfigurationCondition
QueuingConfiguration 1queues!:int32 2handSize!:int32 3queueLengthLimit!:int32
ResourcePolicyRule 1verbs!:[]string 2apiGroups!:[]string 3resources!:[]string 4clusterScope:bool 5namespaces!:[]string
ServiceAccountSubject 1namespace!:string 2name!:string
Subject 1kind!:string 2user*:UserSubject 3group*:GroupSubject 4serviceAccount*:ServiceAccountSubject
UserSubject 1name!:string`,
  "flowcontrol/v1beta2": `
ExemptPriorityLevelConfiguration 1nominalConcurrencyShares*:int32 2lendablePercent*:int32
FlowDistinguisherMethod 1type!:string
FlowSchema 1metadata!:meta/v1.ObjectMeta 2spec!:FlowSchemaSpec 3status!:FlowSchemaStatus
FlowSchemaCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
FlowSchemaSpec 1priorityLevelConfiguration!:PriorityLevelConfigurationReference 2matchingPrecedence!:int32 3distinguisherMethod*:FlowDistinguisherMethod 4rules:[]PolicyRulesWithSubjects
FlowSchemaStatus 1conditions:[]FlowSchemaCondition
GroupSubject 1name!:string
LimitResponse 1type!:string 2queuing*:QueuingConfiguration
LimitedPriorityLevelConfiguration 1assuredConcurrencyShares!:int32 2limitResponse!:LimitResponse 3lendablePercent*:int32 4borrowingLimitPercent*:int32
NonResourcePolicyRule 1verbs!:[]string 6nonResourceURLs!:[]string
PolicyRulesWithSubjects 1subjects!:[]Subject 2resourceRules:[]ResourcePolicyRule 3nonResourceRules:[]NonResourcePolicyRule
PriorityLevelConfiguration 1metadata!:meta/v1.ObjectMeta 2spec!:PriorityLevelConfigurationSpec 3status!:PriorityLevelConfigurationStatus
PriorityLevelConfigurationCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
PriorityLevelConfigurationReference 1name!:string
PriorityLevelConfigurationSpec 1type!:string 2limited*:LimitedPriorityLevelConfiguration 3exempt*:ExemptPriorityLevelConfiguration
PriorityLevelConfigurationStatus 1conditions:[]PriorityLevelConfigurationCondition
QueuingConfiguration 1queues!:int32 2handSize!:int32 3queueLengthLimit!:int32
ResourcePolicyRule 1verbs!:[]string 2apiGroups!:[]string 3resources!:[]string 4clusterScope:bool 5namespaces!:[]string
ServiceAccountSubject 1namespace!:string 2name!:string
Subject 1kind!:string 2user*:UserSubject 3group*:GroupSubject 4serviceAccount*:ServiceAccountSubject
UserSubject 1name!:string`,
  "flowcontrol/v1beta3": `
ExemptPriorityLevelConfiguration 1nominalConcurrencyShares*:int32 2lendablePercent*:int32
FlowDistinguisherMethod 1type!:string
FlowSchema 1metadata!:meta/v1.ObjectMeta 2spec!:FlowSchemaSpec 3status!:FlowSchemaStatus
FlowSchemaCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
FlowSchemaSpec 1priorityLevelConfiguration!:PriorityLevelConfigurationReference 2matchingPrecedence!:int32 3distinguisherMethod*:FlowDistinguisherMethod 4rules:[]PolicyRulesWithSubjects
FlowSchemaStatus 1conditions:[]FlowSchemaCondition
GroupSubject 1name!:string
LimitResponse 1type!:string 2queuing*:QueuingConfiguration
LimitedPriorityLevelConfiguration 1nominalConcurrencyShares!:int32 2limitResponse!:LimitResponse 3lendablePercent*:int32 4borrowingLimitPercent*:int32
NonResourcePolicyRule 1verbs!:[]string 6nonResourceURLs!:[]string
PolicyRulesWithSubjects 1subjects!:[]Subject 2resourceRules:[]ResourcePolicyRule 3nonResourceRules:[]NonResourcePolicyRule
PriorityLevelConfiguration 1metadata!:meta/v1.ObjectMeta 2spec!:PriorityLevelConfigurationSpec 3status!:PriorityLevelConfigurationStatus
PriorityLevelConfigurationCondition 1type:string 2status:string 3lastTransitionTime!:time 4reason:string 5message:string
PriorityLevelConfigurationReference 1name!:string
PriorityLevelConfigurationSpec 1type!:string 2limited*:LimitedPriorityLevelConfiguration 3exempt*:ExemptPriorityLevelConfiguration
PriorityLevelConfigurationStatus 1conditions:[]PriorityLevelConfigurationCondition
QueuingConfiguration 1queues!:int32 2handSize!:int32 3queueLengthLimit!:int32
ResourcePolicyRule 1verbs!:[]string 2apiGroups!:[]string 3resources!:[]string 4clusterScope:bool 5namespaces!:[]string
ServiceAccountSubject 1namespace!:string 2name!:string
Subject 1kind!:string 2user*:UserSubject 3group*:GroupSubject 4serviceAccount*:ServiceAccountSubject
UserSubject 1name!:string`,
  "meta/v1": `
Condition 1type!:string 2status!:string 3observedGeneration:int64 4lastTransitionTime!:time 5reason!:string 6message!:string
DeleteOptions 1gracePeriodSeconds*:int64 2preconditions*:Preconditions 3orphanDependents*:bool 4propagationPolicy*:string 5dryRun:[]string 6ignoreStoreReadErrorWithClusterBreakingPotential*:bool
GroupResource 1group!:string 2resource!:string
LabelSelector 1matchLabels:{}string 2matchExpressions:[]LabelSelectorRequirement
LabelSelectorRequirement 1key!:string 2operator!:string 3values:[]string
ManagedFieldsEntry 1manager:string 2operation:string 3apiVersion:string 4time*:time 6fieldsType:string 7fieldsV1*:json 8subresource:string
ObjectMeta 1name:string 2generateName:string 3namespace:string 4selfLink:string 5uid:string 6resourceVersion:string 7generation:int64 8creationTimestamp:time 9deletionTimestamp*:time 10deletionGracePeriodSeconds*:int64 11labels:{}string 12annotations:{}string 13ownerReferences:[]OwnerReference 14finalizers:[]string 17managedFields:[]ManagedFieldsEntry 15clusterName*:string
OwnerReference 5apiVersion!:string 1kind!:string 3name!:string 4uid!:string 6controller*:bool 7blockOwnerDeletion*:bool
PartialObjectMetadata 1metadata!:ObjectMeta
Preconditions 1uid*:string 2resourceVersion*:string`,
  "networking/v1": `
HTTPIngressPath 1path:string 3pathType*!:string 2backend!:IngressBackend
HTTPIngressRuleValue 1paths!:[]HTTPIngressPath
IPAddress 1metadata!:meta/v1.ObjectMeta 2spec!:IPAddressSpec
IPAddressSpec 1parentRef*:ParentReference
IPBlock 1cidr!:string 2except:[]string
Ingress 1metadata!:meta/v1.ObjectMeta 2spec!:IngressSpec 3status!:IngressStatus
IngressBackend 4service*:IngressServiceBackend 3resource*:core/v1.TypedLocalObjectReference
IngressClass 1metadata!:meta/v1.ObjectMeta 2spec!:IngressClassSpec
IngressClassParametersReference 1apiGroup*:string 2kind!:string 3name!:string 4scope*!:string 5namespace*:string
IngressClassSpec 1controller:string 2parameters*:IngressClassParametersReference
IngressLoadBalancerIngress 1ip:string 2hostname:string 4ports:[]IngressPortStatus
IngressLoadBalancerStatus 1ingress:[]IngressLoadBalancerIngress
IngressPortStatus 1port!:int32 2protocol!:string 3error*:string
IngressRule 1host:string 2:IngressRuleValue
IngressRuleValue 1http*:HTTPIngressRuleValue
IngressServiceBackend 1name!:string 2port!:ServiceBackendPort
IngressSpec 4ingressClassName*:string 1defaultBackend*:IngressBackend 2tls:[]IngressTLS 3rules:[]IngressRule
IngressStatus 1loadBalancer!:IngressLoadBalancerStatus
IngressTLS 1hosts:[]string 2secretName:string
NetworkPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:NetworkPolicySpec 3status*:NetworkPolicyStatus
NetworkPolicyEgressRule 1ports:[]NetworkPolicyPort 2to:[]NetworkPolicyPeer
NetworkPolicyIngressRule 1ports:[]NetworkPolicyPort 2from:[]NetworkPolicyPeer
NetworkPolicyPeer 1podSelector*:meta/v1.LabelSelector 2namespaceSelector*:meta/v1.LabelSelector 3ipBlock*:IPBlock
NetworkPolicyPort 1protocol*:string 2port*:intorstring 3endPort*:int32
NetworkPolicySpec 1podSelector!:meta/v1.LabelSelector 2ingress:[]NetworkPolicyIngressRule 3egress:[]NetworkPolicyEgressRule 4policyTypes:[]string
NetworkPolicyStatus 1conditions:[]meta/v1.Condition
ParentReference 1group:string 2resource:string 3namespace:string 4name:string
ServiceBackendPort 1name:string 2number:int32
ServiceCIDR 1metadata!:meta/v1.ObjectMeta 2spec!:ServiceCIDRSpec 3status!:ServiceCIDRStatus
ServiceCIDRSpec 1cidrs:[]string
ServiceCIDRStatus 1conditions:[]meta/v1.Condition`,
  "networking/v1alpha1": `
ClusterCIDR 1metadata!:meta/v1.ObjectMeta 2spec!:ClusterCIDRSpec
ClusterCIDRSpec 1nodeSelector*:core/v1.NodeSelector 2perNodeHostBits!:int32 3ipv4!:string 4ipv6!:string
IPAddress 1metadata!:meta/v1.ObjectMeta 2spec!:IPAddressSpec
IPAddressSpec 1parentRef*:ParentReference
ParentReference 1group:string 2resource:string 3namespace:string 4name:string
ServiceCIDR 1metadata!:meta/v1.ObjectMeta 2spec!:ServiceCIDRSpec 3status!:ServiceCIDRStatus
ServiceCIDRSpec 1cidrs:[]string
ServiceCIDRStatus 1conditions:[]meta/v1.Condition`,
  "networking/v1beta1": `
HTTPIngressPath 1path:string 3pathType*:string 2backend!:IngressBackend
HTTPIngressRuleValue 1paths!:[]HTTPIngressPath
IPAddress 1metadata!:meta/v1.ObjectMeta 2spec!:IPAddressSpec
IPAddressSpec 1parentRef*:ParentReference
Ingress 1metadata!:meta/v1.ObjectMeta 2spec!:IngressSpec 3status!:IngressStatus
IngressBackend 1serviceName:string 2servicePort!:intorstring 3resource*:core/v1.TypedLocalObjectReference
IngressClass 1metadata!:meta/v1.ObjectMeta 2spec!:IngressClassSpec
IngressClassParametersReference 1apiGroup*:string 2kind!:string 3name!:string 4scope*!:string 5namespace*:string
IngressClassSpec 1controller:string 2parameters*:IngressClassParametersReference
IngressLoadBalancerIngress 1ip:string 2hostname:string 4ports:[]IngressPortStatus
IngressLoadBalancerStatus 1ingress:[]IngressLoadBalancerIngress
IngressPortStatus 1port!:int32 2protocol!:string 3error*:string
IngressRule 1host:string 2:IngressRuleValue
IngressRuleValue 1http*:HTTPIngressRuleValue
IngressSpec 4ingressClassName*:string 1backend*:IngressBackend 2tls:[]IngressTLS 3rules:[]IngressRule
IngressStatus 1loadBalancer!:IngressLoadBalancerStatus
IngressTLS 1hosts:[]string 2secretName:string
ParentReference 1group:string 2resource:string 3namespace:string 4name:string
ServiceCIDR 1metadata!:meta/v1.ObjectMeta 2spec!:ServiceCIDRSpec 3status!:ServiceCIDRStatus
ServiceCIDRSpec 1cidrs:[]string
ServiceCIDRStatus 1conditions:[]meta/v1.Condition`,
  "node/v1": `
Overhead 1podFixed:{}quantity
RuntimeClass 1metadata!:meta/v1.ObjectMeta 2handler!:string 3overhead*:Overhead 4scheduling*:Scheduling
Scheduling 1nodeSelector:{}string 2tolerations:[]core/v1.Toleration`,
  "node/v1alpha1": `
Overhead 1podFixed:{}quantity
RuntimeClass 1metadata!:meta/v1.ObjectMeta 2spec!:RuntimeClassSpec
RuntimeClassSpec 1runtimeHandler!:string 2overhead*:Overhead 3scheduling*:Scheduling
Scheduling 1nodeSelector:{}string 2tolerations:[]core/v1.Toleration`,
  "node/v1beta1": `
Overhead 1podFixed:{}quantity
RuntimeClass 1metadata!:meta/v1.ObjectMeta 2handler!:string 3overhead*:Overhead 4scheduling*:Scheduling
Scheduling 1nodeSelector:{}string 2tolerations:[]core/v1.Toleration`,
  "policy/v1": `
Eviction 1metadata!:meta/v1.ObjectMeta 2deleteOptions*:meta/v1.DeleteOptions
PodDisruptionBudget 1metadata!:meta/v1.ObjectMeta 2spec!:PodDisruptionBudgetSpec 3status!:PodDisruptionBudgetStatus
PodDisruptionBudgetSpec 1minAvailable*:intorstring 2selector*:meta/v1.LabelSelector 3maxUnavailable*:intorstring 4unhealthyPodEvictionPolicy*:string
PodDisruptionBudgetStatus 1observedGeneration:int64 2disruptedPods:{}time 3disruptionsAllowed!:int32 4currentHealthy!:int32 5desiredHealthy!:int32 6expectedPods!:int32 7conditions:[]meta/v1.Condition`,
  "policy/v1beta1": `
AllowedCSIDriver 1name!:string
AllowedFlexVolume 1driver!:string
AllowedHostPath 1pathPrefix:string 2readOnly:bool
Eviction 1metadata!:meta/v1.ObjectMeta 2deleteOptions*:meta/v1.DeleteOptions
FSGroupStrategyOptions 1rule:string 2ranges:[]IDRange
HostPortRange 1min!:int32 2max!:int32
IDRange 1min!:int64 2max!:int64
PodDisruptionBudget 1metadata!:meta/v1.ObjectMeta 2spec!:PodDisruptionBudgetSpec 3status!:PodDisruptionBudgetStatus
PodDisruptionBudgetSpec 1minAvailable*:intorstring 2selector*:meta/v1.LabelSelector 3maxUnavailable*:intorstring 4unhealthyPodEvictionPolicy*:string
PodDisruptionBudgetStatus 1observedGeneration:int64 2disruptedPods:{}time 3disruptionsAllowed!:int32 4currentHealthy!:int32 5desiredHealthy!:int32 6expectedPods!:int32 7conditions:[]meta/v1.Condition
PodSecurityPolicy 1metadata!:meta/v1.ObjectMeta 2spec!:PodSecurityPolicySpec
PodSecurityPolicySpec 1privileged:bool 2defaultAddCapabilities:[]string 3requiredDropCapabilities:[]string 4allowedCapabilities:[]string 5volumes:[]string 6hostNetwork:bool 7hostPorts:[]HostPortRange 8hostPID:bool 9hostIPC:bool 10seLinux!:SELinuxStrategyOptions 11runAsUser!:RunAsUserStrategyOptions 22runAsGroup*:RunAsGroupStrategyOptions 12supplementalGroups!:SupplementalGroupsStrategyOptions 13fsGroup!:FSGroupStrategyOptions 14readOnlyRootFilesystem:bool 15defaultAllowPrivilegeEscalation*:bool 16allowPrivilegeEscalation*:bool 17allowedHostPaths:[]AllowedHostPath 18allowedFlexVolumes:[]AllowedFlexVolume 23allowedCSIDrivers:[]AllowedCSIDriver 19allowedUnsafeSysctls:[]string 20forbiddenSysctls:[]string 21allowedProcMountTypes:[]string 24runtimeClass*:RuntimeClassStrategyOptions
RunAsGroupStrategyOptions 1rule!:string 2ranges:[]IDRange
RunAsUserStrategyOptions 1rule!:string 2ranges:[]IDRange
RuntimeClassStrategyOptions 1allowedRuntimeClassNames!:[]string 2defaultRuntimeClassName*:string
SELinuxStrategyOptions 1rule!:string 2seLinuxOptions*:core/v1.SELinuxOptions
SupplementalGroupsStrategyOptions 1rule:string 2ranges:[]IDRange`,
  "rbac/v1": `
AggregationRule 1clusterRoleSelectors:[]meta/v1.LabelSelector
ClusterRole 1metadata!:meta/v1.ObjectMeta 2rules!:[]PolicyRule 3aggregationRule*:AggregationRule
ClusterRoleBinding 1metadata!:meta/v1.ObjectMeta 2subjects:[]Subject 3roleRef!:RoleRef
PolicyRule 1verbs!:[]string 2apiGroups:[]string 3resources:[]string 4resourceNames:[]string 5nonResourceURLs:[]string
Role 1metadata!:meta/v1.ObjectMeta 2rules!:[]PolicyRule
RoleBinding 1metadata!:meta/v1.ObjectMeta 2subjects:[]Subject 3roleRef!:RoleRef
RoleRef 1apiGroup!:string 2kind!:string 3name!:string
Subject 1kind!:string 2apiGroup:string 3name!:string 4namespace:string`,
  "rbac/v1alpha1": `
AggregationRule 1clusterRoleSelectors:[]meta/v1.LabelSelector
ClusterRole 1metadata!:meta/v1.ObjectMeta 2rules!:[]PolicyRule 3aggregationRule*:AggregationRule
ClusterRoleBinding 1metadata!:meta/v1.ObjectMeta 2subjects:[]Subject 3roleRef!:RoleRef
PolicyRule 1verbs!:[]string 3apiGroups:[]string 4resources:[]string 5resourceNames:[]string 6nonResourceURLs:[]string
Role 1metadata!:meta/v1.ObjectMeta 2rules!:[]PolicyRule
RoleBinding 1metadata!:meta/v1.ObjectMeta 2subjects:[]Subject 3roleRef!:RoleRef
RoleRef 1apiGroup!:string 2kind!:string 3name!:string
Subject 1kind!:string 2apiVersion:string 3name!:string 4namespace:string`,
  "rbac/v1beta1": `
AggregationRule 1clusterRoleSelectors:[]meta/v1.LabelSelector
ClusterRole 1metadata!:meta/v1.ObjectMeta 2rules!:[]PolicyRule 3aggregationRule*:AggregationRule
ClusterRoleBinding 1metadata!:meta/v1.ObjectMeta 2subjects:[]Subject 3roleRef!:RoleRef
PolicyRule 1verbs!:[]string 2apiGroups:[]string 3resources:[]string 4resourceNames:[]string 5nonResourceURLs:[]string
Role 1metadata!:meta/v1.ObjectMeta 2rules!:[]PolicyRule
RoleBinding 1metadata!:meta/v1.ObjectMeta 2subjects:[]Subject 3roleRef!:RoleRef
RoleRef 1apiGroup!:string 2kind!:string 3name!:string
Subject 1kind!:string 2apiGroup:string 3name!:string 4namespace:string`,
  "resource/v1": `
AllocatedDeviceStatus 1driver!:string 2pool!:string 3device!:string 7shareID*:string 4conditions!:[]meta/v1.Condition 5data*:json 6networkData*:NetworkDeviceData
AllocationResult 1devices!:DeviceAllocationResult 3nodeSelector*:core/v1.NodeSelector 5allocationTimestamp*:time
CELDeviceSelector 1expression!:string
CapacityRequestPolicy 1default*!:quantity 3validValues:[]quantity 4validRange*:CapacityRequestPolicyRange
CapacityRequestPolicyRange 1min*:quantity 2max*:quantity 3step*:quantity
CapacityRequirements 1requests:{}quantity
Counter 1value!:quantity
CounterSet 1name!:string 2counters:{}Counter
Device 1name!:string 2attributes:{}DeviceAttribute 3capacity:{}DeviceCapacity 4consumesCounters:[]DeviceCounterConsumption 5nodeName*:string 6nodeSelector*:core/v1.NodeSelector 7allNodes*:bool 8taints:[]DeviceTaint 9bindsToNode*:bool 10bindingConditions:[]string 11bindingFailureConditions:[]string 12allowMultipleAllocations*:bool 13nodeAllocatableResourceMappings:{}NodeAllocatableResourceMapping
DeviceAllocationConfiguration 1source!:string 2requests:[]string 3:DeviceConfiguration
DeviceAllocationResult 1results:[]DeviceRequestAllocationResult 2config:[]DeviceAllocationConfiguration
DeviceAttribute 2int*:int64 3bool*:bool 4string*:string 5version*:string 6ints:[]int64 7bools:[]bool 8strings:[]string 9versions:[]string
DeviceCapacity 1value!:quantity 2requestPolicy*:CapacityRequestPolicy
DeviceClaim 1requests!:[]DeviceRequest 2constraints:[]DeviceConstraint 3config:[]DeviceClaimConfiguration
DeviceClaimConfiguration 1requests:[]string 2:DeviceConfiguration
DeviceClass 1metadata!:meta/v1.ObjectMeta 2spec!:DeviceClassSpec
DeviceClassConfiguration 1:DeviceConfiguration
DeviceClassSpec 1selectors:[]DeviceSelector 2config:[]DeviceClassConfiguration 4extendedResourceName*:string
DeviceConfiguration 1opaque*:OpaqueDeviceConfiguration
DeviceConstraint 1requests:[]string 2matchAttribute*:string 3distinctAttribute*:string
DeviceCounterConsumption 1counterSet!:string 2counters:{}Counter
DeviceRequest 1name!:string 2exactly*:ExactDeviceRequest 3firstAvailable:[]DeviceSubRequest
DeviceRequestAllocationResult 1request!:string 2driver!:string 3pool!:string 4device!:string 5adminAccess*:bool 6tolerations:[]DeviceToleration 7bindingConditions:[]string 8bindingFailureConditions:[]string 9shareID*:string 10consumedCapacity:{}quantity
DeviceSelector 1cel*:CELDeviceSelector
DeviceSubRequest 1name!:string 2deviceClassName!:string 3selectors:[]DeviceSelector 4allocationMode:string 5count:int64 6tolerations:[]DeviceToleration 7capacity*:CapacityRequirements
DeviceTaint 1key!:string 2value:string 3effect!:string 4timeAdded*:time
DeviceToleration 1key:string 2operator:string 3value:string 4effect:string 5tolerationSeconds*:int64
ExactDeviceRequest 1deviceClassName!:string 2selectors:[]DeviceSelector 3allocationMode:string 4count:int64 5adminAccess*:bool 6tolerations:[]DeviceToleration 7capacity*:CapacityRequirements
NetworkDeviceData 1interfaceName:string 2ips:[]string 3hardwareAddress:string
NodeAllocatableResourceMapping 1capacityKey*:string 2allocationMultiplier*:quantity
OpaqueDeviceConfiguration 1driver!:string 2parameters!:json
ResourceClaim 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec 3status!:ResourceClaimStatus
ResourceClaimConsumerReference 1apiGroup:string 3resource!:string 4name!:string 5uid!:string
ResourceClaimSpec 1devices!:DeviceClaim
ResourceClaimStatus 1allocation*:AllocationResult 2reservedFor:[]ResourceClaimConsumerReference 4devices:[]AllocatedDeviceStatus
ResourceClaimTemplate 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimTemplateSpec
ResourceClaimTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec
ResourcePool 1name!:string 2generation!:int64 3resourceSliceCount!:int64
ResourceSlice 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceSliceSpec
ResourceSliceSpec 1driver!:string 2pool!:ResourcePool 3nodeName*:string 4nodeSelector*:core/v1.NodeSelector 5allNodes*:bool 6devices:[]Device 7perDeviceNodeSelection*:bool 8sharedCounters:[]CounterSet`,
  "resource/v1alpha2": `
AllocationResult 1resourceHandles:[]ResourceHandle 2availableOnNodes*:core/v1.NodeSelector 3shareable:bool
PodSchedulingContext 1metadata!:meta/v1.ObjectMeta 2spec!:PodSchedulingContextSpec 3status!:PodSchedulingContextStatus
PodSchedulingContextSpec 1selectedNode:string 2potentialNodes:[]string
PodSchedulingContextStatus 1resourceClaims:[]ResourceClaimSchedulingStatus
ResourceClaim 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec 3status!:ResourceClaimStatus
ResourceClaimConsumerReference 1apiGroup:string 3resource!:string 4name!:string 5uid!:string
ResourceClaimParametersReference 1apiGroup:string 2kind!:string 3name!:string
ResourceClaimSchedulingStatus 1name:string 2unsuitableNodes:[]string
ResourceClaimSpec 1resourceClassName!:string 2parametersRef*:ResourceClaimParametersReference 3allocationMode:string
ResourceClaimStatus 1driverName:string 2allocation*:AllocationResult 3reservedFor:[]ResourceClaimConsumerReference 4deallocationRequested:bool
ResourceClaimTemplate 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimTemplateSpec
ResourceClaimTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec
ResourceClass 1metadata!:meta/v1.ObjectMeta 2driverName!:string 3parametersRef*:ResourceClassParametersReference 4suitableNodes*:core/v1.NodeSelector
ResourceClassParametersReference 1apiGroup:string 2kind!:string 3name!:string 4namespace:string
ResourceHandle 1driverName:string 2data:string`,
  "resource/v1alpha3": `
AllocatedDeviceStatus 1driver!:string 2pool!:string 3device!:string 4conditions!:[]meta/v1.Condition 5data!:json 6networkData*:NetworkDeviceData
AllocationResult 1devices!:DeviceAllocationResult 3nodeSelector*:core/v1.NodeSelector
BasicDevice 1attributes:{}DeviceAttribute 2capacity:{}quantity
CELDeviceSelector 1expression!:string
Device 1name!:string 2basic*:BasicDevice
DeviceAllocationConfiguration 1source!:string 2requests:[]string 3:DeviceConfiguration
DeviceAllocationResult 1results:[]DeviceRequestAllocationResult 2config:[]DeviceAllocationConfiguration
DeviceAttribute 2int*:int64 3bool*:bool 4string*:string 5version*:string
DeviceClaim 1requests!:[]DeviceRequest 2constraints:[]DeviceConstraint 3config:[]DeviceClaimConfiguration
DeviceClaimConfiguration 1requests:[]string 2:DeviceConfiguration
DeviceClass 1metadata!:meta/v1.ObjectMeta 2spec!:DeviceClassSpec
DeviceClassConfiguration 1:DeviceConfiguration
DeviceClassSpec 1selectors:[]DeviceSelector 2config:[]DeviceClassConfiguration
DeviceConfiguration 1opaque*:OpaqueDeviceConfiguration
DeviceConstraint 1requests:[]string 2matchAttribute*:string
DeviceRequest 1name!:string 2deviceClassName!:string 3selectors:[]DeviceSelector 4allocationMode:string 5count:int64 6adminAccess*:bool
DeviceRequestAllocationResult 1request!:string 2driver!:string 3pool!:string 4device!:string 5adminAccess*!:bool
DeviceSelector 1cel*:CELDeviceSelector
DeviceTaint 1key!:string 2value:string 3effect!:string 4timeAdded*:time
DeviceTaintRule 1metadata!:meta/v1.ObjectMeta 2spec!:DeviceTaintRuleSpec 3status!:DeviceTaintRuleStatus
DeviceTaintRuleSpec 1deviceSelector*:DeviceTaintSelector 2taint!:DeviceTaint
DeviceTaintRuleStatus 1conditions:[]meta/v1.Condition
DeviceTaintSelector 2driver*:string 3pool*:string 4device*:string
NetworkDeviceData 1interfaceName:string 2ips:[]string 3hardwareAddress:string
OpaqueDeviceConfiguration 1driver!:string 2parameters!:json
PoolStatus 1driver:string 2poolName:string 9generation!:int64 8resourceSliceCount*:int32 4totalDevices*:int32 5allocatedDevices*:int32 6availableDevices*:int32 7unavailableDevices*:int32 3nodeName*:string 10validationError*:string
ResourceClaim 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec 3status!:ResourceClaimStatus
ResourceClaimConsumerReference 1apiGroup:string 3resource!:string 4name!:string 5uid!:string
ResourceClaimSpec 1devices!:DeviceClaim
ResourceClaimStatus 1allocation*:AllocationResult 2reservedFor:[]ResourceClaimConsumerReference 4devices:[]AllocatedDeviceStatus
ResourceClaimTemplate 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimTemplateSpec
ResourceClaimTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec
ResourcePool 1name!:string 2generation!:int64 3resourceSliceCount!:int64
ResourcePoolStatusRequest 1metadata!:meta/v1.ObjectMeta 2spec!:ResourcePoolStatusRequestSpec 3status*:ResourcePoolStatusRequestStatus
ResourcePoolStatusRequestSpec 1driver!:string 2poolName*:string 3limit*:int32
ResourcePoolStatusRequestStatus 6poolCount*:int32 2pools:[]PoolStatus 3conditions:[]meta/v1.Condition
ResourceSlice 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceSliceSpec
ResourceSliceSpec 1driver!:string 2pool!:ResourcePool 3nodeName:string 4nodeSelector*:core/v1.NodeSelector 5allNodes:bool 6devices!:[]Device`,
  "resource/v1beta1": `
AllocatedDeviceStatus 1driver!:string 2pool!:string 3device!:string 7shareID*:string 4conditions!:[]meta/v1.Condition 5data*:json 6networkData*:NetworkDeviceData
AllocationResult 1devices!:DeviceAllocationResult 3nodeSelector*:core/v1.NodeSelector 5allocationTimestamp*:time
BasicDevice 1attributes:{}DeviceAttribute 2capacity:{}DeviceCapacity 3consumesCounters:[]DeviceCounterConsumption 4nodeName*:string 5nodeSelector*:core/v1.NodeSelector 6allNodes*:bool 7taints:[]DeviceTaint 8bindsToNode*:bool 9bindingConditions:[]string 10bindingFailureConditions:[]string 11allowMultipleAllocations*:bool 12nodeAllocatableResourceMappings:{}NodeAllocatableResourceMapping
CELDeviceSelector 1expression!:string
CapacityRequestPolicy 1default*!:quantity 3validValues:[]quantity 4validRange*:CapacityRequestPolicyRange
CapacityRequestPolicyRange 1min*:quantity 2max*:quantity 3step*:quantity
CapacityRequirements 1requests:{}quantity
Counter 1value!:quantity
CounterSet 1name!:string 2counters:{}Counter
Device 1name!:string 2basic*:BasicDevice
DeviceAllocationConfiguration 1source!:string 2requests:[]string 3:DeviceConfiguration
DeviceAllocationResult 1results:[]DeviceRequestAllocationResult 2config:[]DeviceAllocationConfiguration
DeviceAttribute 2int*:int64 3bool*:bool 4string*:string 5version*:string 6ints:[]int64 7bools:[]bool 8strings:[]string 9versions:[]string
DeviceCapacity 1value!:quantity 2requestPolicy*:CapacityRequestPolicy
DeviceClaim 1requests!:[]DeviceRequest 2constraints:[]DeviceConstraint 3config:[]DeviceClaimConfiguration
DeviceClaimConfiguration 1requests:[]string 2:DeviceConfiguration
DeviceClass 1metadata!:meta/v1.ObjectMeta 2spec!:DeviceClassSpec
DeviceClassConfiguration 1:DeviceConfiguration
DeviceClassSpec 1selectors:[]DeviceSelector 2config:[]DeviceClassConfiguration 4extendedResourceName*:string
DeviceConfiguration 1opaque*:OpaqueDeviceConfiguration
DeviceConstraint 1requests:[]string 2matchAttribute*:string 3distinctAttribute*:string
DeviceCounterConsumption 1counterSet!:string 2counters:{}Counter
DeviceRequest 1name!:string 2deviceClassName!:string 3selectors:[]DeviceSelector 4allocationMode:string 5count:int64 6adminAccess*:bool 7firstAvailable:[]DeviceSubRequest 8tolerations:[]DeviceToleration 9capacity*:CapacityRequirements
DeviceRequestAllocationResult 1request!:string 2driver!:string 3pool!:string 4device!:string 5adminAccess*:bool 6tolerations:[]DeviceToleration 7bindingConditions:[]string 8bindingFailureConditions:[]string 9shareID*:string 10consumedCapacity:{}quantity
DeviceSelector 1cel*:CELDeviceSelector
DeviceSubRequest 1name!:string 2deviceClassName!:string 3selectors:[]DeviceSelector 4allocationMode:string 5count:int64 7tolerations:[]DeviceToleration 8capacity*:CapacityRequirements
DeviceTaint 1key!:string 2value:string 3effect!:string 4timeAdded*:time
DeviceToleration 1key:string 2operator:string 3value:string 4effect:string 5tolerationSeconds*:int64
NetworkDeviceData 1interfaceName:string 2ips:[]string 3hardwareAddress:string
NodeAllocatableResourceMapping 1capacityKey*:string 2allocationMultiplier*:quantity
OpaqueDeviceConfiguration 1driver!:string 2parameters!:json
ResourceClaim 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec 3status!:ResourceClaimStatus
ResourceClaimConsumerReference 1apiGroup:string 3resource!:string 4name!:string 5uid!:string
ResourceClaimSpec 1devices!:DeviceClaim
ResourceClaimStatus 1allocation*:AllocationResult 2reservedFor:[]ResourceClaimConsumerReference 4devices:[]AllocatedDeviceStatus
ResourceClaimTemplate 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimTemplateSpec
ResourceClaimTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec
ResourcePool 1name!:string 2generation!:int64 3resourceSliceCount!:int64
ResourceSlice 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceSliceSpec
ResourceSliceSpec 1driver!:string 2pool!:ResourcePool 3nodeName:string 4nodeSelector*:core/v1.NodeSelector 5allNodes:bool 6devices:[]Device 7perDeviceNodeSelection*:bool 8sharedCounters:[]CounterSet`,
  "resource/v1beta2": `
AllocatedDeviceStatus 1driver!:string 2pool!:string 3device!:string 7shareID*:string 4conditions!:[]meta/v1.Condition 5data*:json 6networkData*:NetworkDeviceData
AllocationResult 1devices!:DeviceAllocationResult 3nodeSelector*:core/v1.NodeSelector 5allocationTimestamp*:time
CELDeviceSelector 1expression!:string
CapacityRequestPolicy 1default*!:quantity 3validValues:[]quantity 4validRange*:CapacityRequestPolicyRange
CapacityRequestPolicyRange 1min*:quantity 2max*:quantity 3step*:quantity
CapacityRequirements 1requests:{}quantity
Counter 1value!:quantity
CounterSet 1name!:string 2counters:{}Counter
Device 1name!:string 2attributes:{}DeviceAttribute 3capacity:{}DeviceCapacity 4consumesCounters:[]DeviceCounterConsumption 5nodeName*:string 6nodeSelector*:core/v1.NodeSelector 7allNodes*:bool 8taints:[]DeviceTaint 9bindsToNode*:bool 10bindingConditions:[]string 11bindingFailureConditions:[]string 12allowMultipleAllocations*:bool 13nodeAllocatableResourceMappings:{}NodeAllocatableResourceMapping
DeviceAllocationConfiguration 1source!:string 2requests:[]string 3:DeviceConfiguration
DeviceAllocationResult 1results:[]DeviceRequestAllocationResult 2config:[]DeviceAllocationConfiguration
DeviceAttribute 2int*:int64 3bool*:bool 4string*:string 5version*:string 6ints:[]int64 7bools:[]bool 8strings:[]string 9versions:[]string
DeviceCapacity 1value!:quantity 2requestPolicy*:CapacityRequestPolicy
DeviceClaim 1requests!:[]DeviceRequest 2constraints:[]DeviceConstraint 3config:[]DeviceClaimConfiguration
DeviceClaimConfiguration 1requests:[]string 2:DeviceConfiguration
DeviceClass 1metadata!:meta/v1.ObjectMeta 2spec!:DeviceClassSpec
DeviceClassConfiguration 1:DeviceConfiguration
DeviceClassSpec 1selectors:[]DeviceSelector 2config:[]DeviceClassConfiguration 4extendedResourceName*:string
DeviceConfiguration 1opaque*:OpaqueDeviceConfiguration
DeviceConstraint 1requests:[]string 2matchAttribute*:string 3distinctAttribute*:string
DeviceCounterConsumption 1counterSet!:string 2counters:{}Counter
DeviceRequest 1name!:string 2exactly*:ExactDeviceRequest 3firstAvailable:[]DeviceSubRequest
DeviceRequestAllocationResult 1request!:string 2driver!:string 3pool!:string 4device!:string 5adminAccess*:bool 6tolerations:[]DeviceToleration 7bindingConditions:[]string 8bindingFailureConditions:[]string 9shareID*:string 10consumedCapacity:{}quantity
DeviceSelector 1cel*:CELDeviceSelector
DeviceSubRequest 1name!:string 2deviceClassName!:string 3selectors:[]DeviceSelector 4allocationMode:string 5count:int64 6tolerations:[]DeviceToleration 7capacity*:CapacityRequirements
DeviceTaint 1key!:string 2value:string 3effect!:string 4timeAdded*:time
DeviceTaintRule 1metadata!:meta/v1.ObjectMeta 2spec!:DeviceTaintRuleSpec 3status!:DeviceTaintRuleStatus
DeviceTaintRuleSpec 1deviceSelector*:DeviceTaintSelector 2taint!:DeviceTaint
DeviceTaintRuleStatus 1conditions:[]meta/v1.Condition
DeviceTaintSelector 2driver*:string 3pool*:string 4device*:string
DeviceToleration 1key:string 2operator:string 3value:string 4effect:string 5tolerationSeconds*:int64
ExactDeviceRequest 1deviceClassName!:string 2selectors:[]DeviceSelector 3allocationMode:string 4count:int64 5adminAccess*:bool 6tolerations:[]DeviceToleration 7capacity*:CapacityRequirements
NetworkDeviceData 1interfaceName:string 2ips:[]string 3hardwareAddress:string
NodeAllocatableResourceMapping 1capacityKey*:string 2allocationMultiplier*:quantity
OpaqueDeviceConfiguration 1driver!:string 2parameters!:json
ResourceClaim 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec 3status!:ResourceClaimStatus
ResourceClaimConsumerReference 1apiGroup:string 3resource!:string 4name!:string 5uid!:string
ResourceClaimSpec 1devices!:DeviceClaim
ResourceClaimStatus 1allocation*:AllocationResult 2reservedFor:[]ResourceClaimConsumerReference 4devices:[]AllocatedDeviceStatus
ResourceClaimTemplate 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimTemplateSpec
ResourceClaimTemplateSpec 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceClaimSpec
ResourcePool 1name!:string 2generation!:int64 3resourceSliceCount!:int64
ResourceSlice 1metadata!:meta/v1.ObjectMeta 2spec!:ResourceSliceSpec
ResourceSliceSpec 1driver!:string 2pool!:ResourcePool 3nodeName*:string 4nodeSelector*:core/v1.NodeSelector 5allNodes*:bool 6devices:[]Device 7perDeviceNodeSelection*:bool 8sharedCounters:[]CounterSet`,
  "scheduling/v1": `
PriorityClass 1metadata!:meta/v1.ObjectMeta 2value!:int32 3globalDefault:bool 4description:string 5preemptionPolicy*:string`,
  "scheduling/v1alpha1": `
PriorityClass 1metadata!:meta/v1.ObjectMeta 2value!:int32 3globalDefault:bool 4description:string 5preemptionPolicy*:string`,
  "scheduling/v1alpha2": `
BasicSchedulingPolicy
GangSchedulingPolicy 1minCount!:int32
PodGroup 1metadata!:meta/v1.ObjectMeta 2spec!:PodGroupSpec 3status!:PodGroupStatus
PodGroupResourceClaim 1name!:string 2resourceClaimName*:string 3resourceClaimTemplateName*:string
PodGroupResourceClaimStatus 1name!:string 2resourceClaimName*:string
PodGroupSchedulingConstraints 1topology:[]TopologyConstraint
PodGroupSchedulingPolicy 1basic*:BasicSchedulingPolicy 2gang*:GangSchedulingPolicy
PodGroupSpec 1podGroupTemplateRef*!:PodGroupTemplateReference 2schedulingPolicy!:PodGroupSchedulingPolicy 3schedulingConstraints*:PodGroupSchedulingConstraints 4resourceClaims:[]PodGroupResourceClaim 5disruptionMode*:string 6priorityClassName:string 7priority*:int32
PodGroupStatus 1conditions:[]meta/v1.Condition 2resourceClaimStatuses:[]PodGroupResourceClaimStatus
PodGroupTemplate 1name!:string 2schedulingPolicy!:PodGroupSchedulingPolicy 3schedulingConstraints*!:PodGroupSchedulingConstraints 4resourceClaims:[]PodGroupResourceClaim 5disruptionMode*:string 6priorityClassName:string 7priority*:int32
PodGroupTemplateReference 1workload*!:WorkloadPodGroupTemplateReference
TopologyConstraint 1key!:string
TypedLocalObjectReference 1apiGroup:string 2kind!:string 3name!:string
Workload 1metadata!:meta/v1.ObjectMeta 2spec!:WorkloadSpec
WorkloadPodGroupTemplateReference 1workloadName!:string 2podGroupTemplateName!:string
WorkloadSpec 1controllerRef*:TypedLocalObjectReference 2podGroupTemplates!:[]PodGroupTemplate`,
  "scheduling/v1beta1": `
PriorityClass 1metadata!:meta/v1.ObjectMeta 2value!:int32 3globalDefault:bool 4description:string 5preemptionPolicy*:string`,
  "settings/v1alpha1": `
PodPreset 1metadata!:meta/v1.ObjectMeta 2spec!:PodPresetSpec
PodPresetSpec 1selector!:meta/v1.LabelSelector 2env:[]core/v1.EnvVar 3envFrom:[]core/v1.EnvFromSource 4volumes:[]core/v1.Volume 5volumeMounts:[]core/v1.VolumeMount`,
  "storage/v1": `
CSIDriver 1metadata!:meta/v1.ObjectMeta 2spec!:CSIDriverSpec
CSIDriverSpec 1attachRequired*:bool 2podInfoOnMount*:bool 3volumeLifecycleModes:[]string 4storageCapacity*:bool 5fsGroupPolicy*:string 6tokenRequests:[]TokenRequest 7requiresRepublish*:bool 8seLinuxMount*:bool 9nodeAllocatableUpdatePeriodSeconds*:int64 10serviceAccountTokenInSecrets*:bool 11preventPodSchedulingIfMissing*:bool
CSINode 1metadata!:meta/v1.ObjectMeta 2spec!:CSINodeSpec
CSINodeDriver 1name!:string 2nodeID!:string 3topologyKeys!:[]string 4allocatable*:VolumeNodeResources
CSINodeSpec 1drivers!:[]CSINodeDriver
CSIStorageCapacity 1metadata!:meta/v1.ObjectMeta 2nodeTopology*:meta/v1.LabelSelector 3storageClassName!:string 4capacity*:quantity 5maximumVolumeSize*:quantity
StorageClass 1metadata!:meta/v1.ObjectMeta 2provisioner!:string 3parameters:{}string 4reclaimPolicy*:string 5mountOptions:[]string 6allowVolumeExpansion*:bool 7volumeBindingMode*:string 8allowedTopologies:[]core/v1.TopologySelectorTerm
TokenRequest 1audience!:string 2expirationSeconds*:int64
VolumeAttachment 1metadata!:meta/v1.ObjectMeta 2spec!:VolumeAttachmentSpec 3status!:VolumeAttachmentStatus
VolumeAttachmentSource 1persistentVolumeName*:string 2inlineVolumeSpec*:core/v1.PersistentVolumeSpec
VolumeAttachmentSpec 1attacher!:string 2source!:VolumeAttachmentSource 3nodeName!:string
VolumeAttachmentStatus 1attached!:bool 2attachmentMetadata:{}string 3attachError*:VolumeError 4detachError*:VolumeError
VolumeAttributesClass 1metadata!:meta/v1.ObjectMeta 2driverName!:string 3parameters:{}string
VolumeError 1time!:time 2message:string 3errorCode*:int32
VolumeNodeResources 1count*:int32`,
  "storage/v1alpha1": `
CSIStorageCapacity 1metadata!:meta/v1.ObjectMeta 2nodeTopology*:meta/v1.LabelSelector 3storageClassName!:string 4capacity*:quantity 5maximumVolumeSize*:quantity
VolumeAttachment 1metadata!:meta/v1.ObjectMeta 2spec!:VolumeAttachmentSpec 3status!:VolumeAttachmentStatus
VolumeAttachmentSource 1persistentVolumeName*:string 2inlineVolumeSpec*:core/v1.PersistentVolumeSpec
VolumeAttachmentSpec 1attacher!:string 2source!:VolumeAttachmentSource 3nodeName!:string
VolumeAttachmentStatus 1attached!:bool 2attachmentMetadata:{}string 3attachError*:VolumeError 4detachError*:VolumeError
VolumeAttributesClass 1metadata!:meta/v1.ObjectMeta 2driverName!:string 3parameters:{}string
VolumeError 1time!:time 2message:string 3errorCode*:int32`,
  "storage/v1beta1": `
CSIDriver 1metadata!:meta/v1.ObjectMeta 2spec!:CSIDriverSpec
CSIDriverSpec 1attachRequired*:bool 2podInfoOnMount*:bool 3volumeLifecycleModes:[]string 4storageCapacity*:bool 5fsGroupPolicy*:string 6tokenRequests:[]TokenRequest 7requiresRepublish*:bool 8seLinuxMount*:bool 9nodeAllocatableUpdatePeriodSeconds*:int64 10serviceAccountTokenInSecrets*:bool 11preventPodSchedulingIfMissing*:bool
CSINode 1metadata!:meta/v1.ObjectMeta 2spec!:CSINodeSpec
CSINodeDriver 1name!:string 2nodeID!:string 3topologyKeys!:[]string 4allocatable*:VolumeNodeResources
CSINodeSpec 1drivers!:[]CSINodeDriver
CSIStorageCapacity 1metadata!:meta/v1.ObjectMeta 2nodeTopology*:meta/v1.LabelSelector 3storageClassName!:string 4capacity*:quantity 5maximumVolumeSize*:quantity
StorageClass 1metadata!:meta/v1.ObjectMeta 2provisioner!:string 3parameters:{}string 4reclaimPolicy*:string 5mountOptions:[]string 6allowVolumeExpansion*:bool 7volumeBindingMode*:string 8allowedTopologies:[]core/v1.TopologySelectorTerm
TokenRequest 1audience!:string 2expirationSeconds*:int64
VolumeAttachment 1metadata!:meta/v1.ObjectMeta 2spec!:VolumeAttachmentSpec 3status!:VolumeAttachmentStatus
VolumeAttachmentSource 1persistentVolumeName*:string 2inlineVolumeSpec*:core/v1.PersistentVolumeSpec
VolumeAttachmentSpec 1attacher!:string 2source!:VolumeAttachmentSource 3nodeName!:string
VolumeAttachmentStatus 1attached!:bool 2attachmentMetadata:{}string 3attachError*:VolumeError 4detachError*:VolumeError
VolumeAttributesClass 1metadata!:meta/v1.ObjectMeta 2driverName!:string 3parameters:{}string
VolumeError 1time!:time 2message:string 3errorCode*:int32
VolumeNodeResources 1count*:int32`,
  "storagemigration/v1alpha1": `
GroupVersionResource 1group:string 2version:string 3resource:string
MigrationCondition 1type!:string 2status!:string 3lastUpdateTime!:time 4reason:string 5message:string
StorageVersionMigration 1metadata!:meta/v1.ObjectMeta 2spec!:StorageVersionMigrationSpec 3status!:StorageVersionMigrationStatus
StorageVersionMigrationSpec 1resource!:GroupVersionResource 2continueToken:string
StorageVersionMigrationStatus 1conditions:[]MigrationCondition 2resourceVersion:string`,
  "storagemigration/v1beta1": `
StorageVersionMigration 1metadata!:meta/v1.ObjectMeta 2spec!:StorageVersionMigrationSpec 3status!:StorageVersionMigrationStatus
StorageVersionMigrationSpec 1resource!:meta/v1.GroupResource
StorageVersionMigrationStatus 1conditions:[]meta/v1.Condition 2resourceVersion:string`,
};
