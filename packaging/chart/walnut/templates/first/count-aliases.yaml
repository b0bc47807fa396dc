{{- /* Renders nothing. Helm runs the templates of deeper folders first, so the others see the count of all aliases (walnut.checkAliasIsNew). */ -}}
{{- if not (or .Values.nameOverride .Values.fullnameOverride) -}}
{{- $_ := set .Release "walnut/aliases" (add1 (get .Release "walnut/aliases")) -}}
{{- end -}}
