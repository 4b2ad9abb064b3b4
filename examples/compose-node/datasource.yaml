apiVersion: 1
datasources:
  - name: tsmkit
    type: influxdb
    access: proxy
    url: http://influxdb:8086
    isDefault: true
    user: grafana
    jsonData:
      dbName: telegraf
    secureJsonData:
      password: $READ_PASSWORD
