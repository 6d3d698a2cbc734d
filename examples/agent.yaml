# logboom agent --config examples/agent.yaml
# docs/send/agent.md explains every key.
address: 127.0.0.1:7400
stateDir: /var/lib/logboom-agent
labels:
  env: prod
limits:
  cpu: 50%
  bandwidth: 10MB/s

# Also run the pipelines that the server has for this group, if they stay below /var/log.
group: web
allowedPaths:
  - /var/log

pipelines:
  - name: nginx
    topic: web
    files: /var/log/nginx/access.log
    parser: nginx

  - name: shop
    topic: shop
    labels:
      service: shop
    files:
      paths: /srv/shop/logs/**/*.log
      exclude: 'debug-*.log'
    multiline: java
    parser:
      regex: '^(?<time>\S+ \S+) (?<level>[A-Z]+) '
    time:
      field: time
      layout: '%Y-%m-%d %H:%M:%S'
      zone: Europe/Berlin

  - name: services
    topic: services
    containers:
      include:
        env:
          log_type: json
    parser: json

  - name: routers
    topic: network
    syslog: 127.0.0.1:5514
