{{/*
Fails for values that contradict each other; values.schema.json checks each value alone. Helm renders
the files in no useful order, so every file that relies on these checks includes them.
*/}}
{{- define "reprise.validate" -}}
{{- $name := include "reprise.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $tls := include "reprise.tlsSecret" . }}
{{- $auth := .Values.auth }}
{{- $settings := .Values.settings }}
{{- $inside := include "reprise.listener" (list . .Values.inside) | fromYaml }}
{{- $outside := include "reprise.listener" (list . .Values.outside) | fromYaml }}
{{- $plainPasswords := eq (get $settings "sasl-plain-without-tls" | toString) "true" }}

{{- /* Kubernetes puts the name and a hash of 11 characters into a label of 63. */}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,49}[a-z0-9])?$" $name) }}
{{- fail (printf "%q cannot name the pods; set fullnameOverride to at most 51 letters, digits and hyphens, with a letter first" $name) }}
{{- end }}
{{- if or (hasKey .Values.commonLabels "app") (hasKey .Values.podLabels "app") }}
{{- fail "the label app selects the nodes' pods; leave it out of commonLabels and podLabels" }}
{{- end }}

{{- /* Without an API server, as in `helm template`, lookup finds nothing. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and (lt $replicas (int .spec.replicas)) (ne $replicas (int $.Values.shrinkTo)) }}
{{- fail (printf "replicas: going from %d to %d stops nodes that may have replicas; drain and remove the nodes of the last pods, and then add --set shrinkTo=%d" (int .spec.replicas) $replicas $replicas) }}
{{- end }}
{{- end }}

{{- if and .Values.shrinkTo (ne (int .Values.shrinkTo) $replicas) }}
{{- fail "shrinkTo differs from replicas; set shrinkTo=0, so that it cannot confirm a later change" }}
{{- end }}

{{- if and .Values.recoverFrom .Values.createCluster }}
{{- fail "recoverFrom needs createCluster=false; otherwise the pods with empty volumes could create a second cluster" }}
{{- end }}
{{- range .Values.recoverFrom }}
{{- if ge (int .) $replicas }}
{{- fail (printf "recoverFrom: there is no pod %d among %d replicas" (int .) $replicas) }}
{{- end }}
{{- end }}

{{- if and .Values.tls.secretName .Values.tls.certManager.issuerRef }}
{{- fail "give either tls.secretName or tls.certManager.issuerRef" }}
{{- end }}
{{- if and $tls (not $inside.tls) (not (and .Values.outside.enabled $outside.tls)) }}
{{- fail "no listener would use the certificate; choose SSL or SASL_SSL for one, or leave tls out" }}
{{- end }}
{{- range $side := ternary (list "inside" "outside") (list "inside") .Values.outside.enabled }}
{{- $given := get $.Values $side }}
{{- $listener := include "reprise.listener" (list $ $given) | fromYaml }}
{{- if and $listener.tls (not $tls) }}
{{- fail (printf "%s.security=%s needs tls.secretName or tls.certManager.issuerRef" $side $listener.security) }}
{{- end }}
{{- if and (contains "SASL" $listener.security) (not $auth.enabled) }}
{{- fail (printf "%s.security=%s needs auth.enabled" $side $listener.security) }}
{{- end }}
{{- if and (or $given.clientAuth $given.tlsSecretName) (not $listener.tls) }}
{{- fail (printf "%s: certificates have no effect on a listener without TLS" $side) }}
{{- end }}
{{- if and (eq $listener.clientAuth "requested") (not $auth.enabled) }}
{{- fail (printf "%s.clientAuth=requested needs auth.enabled, because clients without a certificate have to log in" $side) }}
{{- end }}
{{- end }}

{{- if $auth.enabled }}
{{- if not $auth.secretName }}
{{- fail "auth.enabled needs auth.secretName, a Secret with the keys peer-secret and admin-password" }}
{{- end }}
{{- if and .Values.schemaRegistry.enabled (eq $inside.security "SASL_PLAINTEXT") (not $plainPasswords) }}
{{- fail "with logins, the schema registry needs TLS, because its clients send the password itself; give the inside listener TLS, or set schemaRegistry.enabled=false" }}
{{- end }}
{{- else if or $auth.secretName $auth.superUsers $auth.users $auth.acls $auth.oauth.issuer }}
{{- fail "the values under auth have no effect without auth.enabled=true" }}
{{- end }}
{{- range $auth.users }}
{{- if eq .name $auth.admin }}
{{- fail (printf "auth.users: %s is auth.admin, whose password is in auth.secretName" .name) }}
{{- end }}
{{- end }}

{{- with $auth.oauth }}
{{- if and (not .issuer) (or .jwksUrl .kubernetes .groupsClaim) }}
{{- fail "auth.oauth needs an issuer; `kubectl get --raw /.well-known/openid-configuration` shows that of Kubernetes" }}
{{- end }}
{{- if and .issuer (eq (empty .jwksUrl) (not .kubernetes)) }}
{{- fail "auth.oauth.issuer needs either auth.oauth.jwksUrl or auth.oauth.kubernetes=true" }}
{{- end }}
{{- if and .issuer (not $tls) (not $plainPasswords) }}
{{- fail "auth.oauth needs TLS, because whoever reads a token can use it" }}
{{- end }}
{{- end }}

{{- with .Values.racks }}
{{- if and .fromZone .list }}
{{- fail "give either racks.fromZone or racks.list" }}
{{- end }}
{{- if and .fromZone (semverCompare "<1.35.0-0" $.Capabilities.KubeVersion.Version) }}
{{- fail (printf "racks.fromZone needs Kubernetes 1.35, which copies a machine's zone to its pods, and this is %s; use racks.list" $.Capabilities.KubeVersion.Version) }}
{{- end }}
{{- if and .list (lt (len .list) $replicas) }}
{{- fail (printf "racks.list has %d racks for %d pods" (len .list) $replicas) }}
{{- end }}
{{- end }}

{{- with .Values.outside }}
{{- if .enabled }}
{{- if eq (empty .host) (empty .hosts) }}
{{- fail "outside.enabled needs either outside.host or outside.hosts, but not both: the addresses that clients are told" }}
{{- end }}
{{- if and .hosts (lt (len .hosts) $replicas) }}
{{- fail (printf "outside.hosts has %d hosts for %d pods" (len .hosts) $replicas) }}
{{- end }}
{{- $addresses := list }}
{{- range $i := until $replicas }}
{{- $addresses = append $addresses (include "reprise.outsideAddress" (list $ $i)) }}
{{- end }}
{{- if lt (len (uniq $addresses)) $replicas }}
{{- fail "each pod's load balancer needs a host of its own; put {pod} into outside.host, or list different outside.hosts" }}
{{- end }}
{{- if and (eq .type "NodePort") (or .loadBalancerClass .loadBalancerSourceRanges) }}
{{- fail "outside.loadBalancerClass and outside.loadBalancerSourceRanges have no effect with outside.type=NodePort" }}
{{- end }}
{{- if not (or $tls .security) }}
{{- fail "the outside listener would have no TLS; set tls.secretName, or accept that with outside.security=PLAINTEXT or SASL_PLAINTEXT" }}
{{- end }}
{{- end }}
{{- end }}

{{- $owners := dict
  "data" "storage" "listen" "outside" "advertise" "outside" "rack" "racks" "schema-registry" "schemaRegistry"
  "init" "createCluster" "join" "replicas" "cluster-size" "replicas" "config" "settings" "check" "settings" "monitor" "monitoring"
  "monitor-token-file" "monitoring.tokenSecretName" "insecure" "insecure"
  "tls-cert" "tls" "tls-key" "tls" "tls-ca" "tls" "tls-client-auth" "inside"
  "listener-security" "inside" "listener-client-auth" "inside" "listener-cert" "outside" "listener-key" "outside"
  "auth" "auth" "super-users" "auth" "peer-secret-file" "auth" "first-user" "auth" "first-password-file" "auth" }}
{{- range $flag, $_ := include "reprise.nodeFlags" . | fromYaml }}
{{- $_ := set $owners $flag (hasPrefix "oauth" $flag | ternary "auth.oauth" "inside") }}
{{- end }}
{{- $_ := set $owners "journal" "storage.journal" }}
{{- range $flag, $_ := $settings }}
{{- with get $owners $flag }}
{{- fail (printf "settings.%s: the chart sets this flag; see the value %s" $flag .) }}
{{- end }}
{{- end }}

{{- if and .Values.monitoring.podMonitor.enabled (or $tls $auth.enabled) (not .Values.monitoring.tokenSecretName) }}
{{- fail "with tls or auth, Prometheus needs a token for the metrics of topics and groups; set monitoring.tokenSecretName to a Secret with the key token" }}
{{- end }}

{{- if not .Values.insecure }}
{{- if or $inside.open (and .Values.outside.enabled $outside.open) }}
{{- fail "clients would get in with neither a login nor a certificate; set tls and auth as docs/guides/kubernetes.md shows, or accept that with insecure=true" }}
{{- end }}
{{- if eq (get $settings "peer-auth" | toString) "optional" }}
{{- fail "settings.peer-auth=optional lets other pods act as nodes; accept that with insecure=true" }}
{{- end }}
{{- end }}
{{- end }}
