# Leads to the master, whose role hook labels its pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "understudy.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "understudy.selector" . | nindent 4 }}
    understudy/role: master
  ports:
    - name: http
      port: {{ .Values.service.port }}
      targetPort: http
---
# Gives each node a name. Voters must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "understudy.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "understudy.selector" . | nindent 4 }}
  ports:
    - {name: management, port: 9180, targetPort: management}
    - {name: metrics, port: 9464, targetPort: metrics}
