apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "understudy.labels" . | nindent 4 }}
data:
  bootstrap.properties: {{ include "understudy.properties" . | quote }}
  adapter.yaml: {{ required "adapter is not set; pass your workflows with --set-file adapter=FILE, also in an upgrade" .Values.adapter | quote }}
  {{- range $path, $text := .Values.files }}
  {{ include "understudy.fileEntry" $path | quote }}: {{ quote $text }}
  {{- end }}
