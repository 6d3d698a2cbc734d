{{- if and .Values.secure .Values.tls.existingSecret .Values.tls.certManager.enabled }}
{{- fail "set tls.existingSecret or tls.certManager.enabled, not both" }}
{{- end }}
{{- if and .Values.secure (not .Values.tls.existingSecret) }}
{{- $name := include "logboom.name" . }}
{{- $peers := include "logboom.peersHost" . }}
{{- $service := list $name (printf "%s.%s" $name .Release.Namespace) (printf "%s.%s.svc" $name .Release.Namespace) (include "logboom.serviceHost" .) }}
{{- /* Peers know each other by $peers. localhost is for `kubectl exec` and `kubectl port-forward`. */}}
{{- $hosts := concat $service (list $peers (printf "*.%s" $peers) "localhost") .Values.tls.extraNames | uniq }}
{{- /* Clients do not look for an IP address among a certificate's DNS names. */}}
{{- $addresses := list }}
{{- range $hosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}
{{- $addresses = append $addresses . }}
{{- $hosts = without $hosts . }}
{{- end }}
{{- end }}

{{- if .Values.tls.certManager.enabled }}
{{- if not .Values.tls.certManager.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "logboom.metadata" (list . "server" "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "logboom.metadata" (list . "server" "-authority") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }} CA
  secretName: {{ $name }}-authority
  duration: 87600h
  # With a new key, a renewed CA would not vouch for the certificates in use.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { kind: Issuer, name: {{ $name }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
spec:
  ca:
    secretName: {{ $name }}-authority
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "logboom.metadata" (list . "server" "") | nindent 2 }}
spec:
  secretName: {{ include "logboom.tlsSecret" . }}
  commonName: {{ $name }}
  dnsNames: {{ toJson $hosts }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: {{ .Values.tls.certManager.issuerRef | default (dict "kind" "Issuer" "name" $name) | toJson }}

{{- else }}
{{- $days := 3650 }}
{{- $storedAuthority := lookup "v1" "Secret" .Release.Namespace (printf "%s-authority" $name) | dig "data" dict }}
{{- $authority := "" }}
{{- if $storedAuthority }}
{{- $authority = buildCustomCert (get $storedAuthority "tls.crt") (get $storedAuthority "tls.key") }}
{{- else }}
{{- $authority = genCA (printf "%s CA" $name) $days }}
{{- end }}
{{- /* The certificate is kept as long as its names and its CA are the same. */}}
{{- $issuedFor := list $hosts $addresses $authority.Cert | toJson | sha256sum }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (include "logboom.tlsSecret" .) }}
{{- $certificate := "" }}
{{- if eq (dig "metadata" "annotations" "checksum/issued-for" "" $stored) $issuedFor }}
{{- $certificate = buildCustomCert (get $stored.data "tls.crt") (get $stored.data "tls.key") }}
{{- else }}
{{- $certificate = genSignedCert $name $addresses $hosts $days $authority }}
{{- end }}
---
# No pod mounts this one.
apiVersion: v1
kind: Secret
metadata:
  {{- include "logboom.metadata" (list . "server" "-authority") | nindent 2 }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $authority.Cert }}
  tls.key: {{ b64enc $authority.Key }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "logboom.metadata" (list . "server" "-ca") | nindent 2 }}
data:
  ca.crt: {{ b64enc $authority.Cert }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "logboom.metadata" (list . "server" "-tls") | nindent 2 }}
  annotations:
    checksum/issued-for: {{ quote $issuedFor }}
type: kubernetes.io/tls
data:
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
{{- end }}
{{- end }}
