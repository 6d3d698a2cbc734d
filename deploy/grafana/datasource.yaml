# Logboom as a Loki data source. Put this file into Grafana's provisioning/datasources folder; docs/read/grafana.md explains it.
# Grafana fills in LOGBOOM_URL and LOGBOOM_TOKEN from its environment.
apiVersion: 1
datasources:
  - name: Logboom
    uid: logboom
    type: loki
    access: proxy
    # The HTTP API of any node, such as http://127.0.0.1:7403
    url: $LOGBOOM_URL
    jsonData:
      maxLines: 1000
      # A little more than query.timeoutMs, so that a slow query ends with Logboom's explanation.
      timeout: 70
      # Shows Logboom's own rules. To edit them, the token needs the cluster permission `alerts`.
      manageAlerts: true
      httpHeaderName1: Authorization
      # To search one topic only:
      # httpHeaderName2: X-Scope-OrgID
    secureJsonData:
      # A node without tokens ignores it.
      httpHeaderValue1: Bearer $LOGBOOM_TOKEN
      # httpHeaderValue2: shop
