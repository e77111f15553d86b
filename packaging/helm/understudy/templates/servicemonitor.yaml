{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- mergeOverwrite (include "understudy.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "understudy.selector" . | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The example alerts need one job for each cluster, with a name that begins with understudy.
      relabelings:
        - action: replace
          targetLabel: job
          replacement: understudy-{{ .Release.Namespace }}-{{ .Release.Name }}
{{- end }}
