/** Templates and what they expand to. test/integration/third-party/alerts/alertmanager.test.ts holds the same against Prometheus. */
export const templateData = {
  labels: { app: 'shop', instance: 'db-1.eu.example.com:5432' },
  value: 1234567.5,
  externalLabels: { cluster: 'eu' },
  externalUrl: 'https://logs.example.com',
};

export const templateCases: readonly (readonly [template: string, text: string])[] = [
  ['{{ $labels.app }} {{ .Labels.app }} {{ index $labels "app" }} [{{ $labels.none }}]', 'shop shop shop []'],
  ['{{ $value }} {{ .Value | printf "%.2f" }}', '1.2345675e+06 1234567.50'],
  ['{{ $externalLabels.cluster }} {{ .ExternalLabels.cluster }} {{ $externalURL }}', 'eu eu https://logs.example.com'],
  ['{{ with $labels.app }}{{ . }} {{ $.Labels.app }}{{ end }}', 'shop shop'],
  ['{{ range $name, $_ := $labels }}{{ $name }},{{ end }}', 'app,instance,'],
  ['{{ if gt $value 10.0 }}many{{ else }}few{{ end }}', 'many'],
  ['{{ humanize $value }} {{ humanize 0 }} {{ humanize 0.00012 }} {{ humanize "-2500" }}', '1.235M 0 120u -2.5k'],
  ['{{ humanize 10625 }} {{ humanize 999.96 }} {{ humanize 1e30 }}', '10.62k 1000 1e+06Y'],
  ['{{ humanize "+Inf" }} {{ humanize "-Inf" }} {{ humanize "NaN" }}', '+Inf -Inf NaN'],
  ['{{ humanize1024 $value }} {{ humanize1024 1088 }} {{ humanize1024 0.5 }}', '1.177Mi 1.062ki 0.5'],
  [
    '{{ humanizeDuration $value }}, {{ humanizeDuration 3600 }}, {{ humanizeDuration -61.5 }}',
    '14d 6h 56m 7s, 1h 0m 0s, -1m 1s',
  ],
  ['{{ humanizeDuration 0 }} {{ humanizeDuration 12.3456 }} {{ humanizeDuration 0.025 }}', '0s 12.35s 25ms'],
  ['{{ humanizePercentage 0.04567 }} {{ humanizePercentage 2 }}', '4.567% 200%'],
  [
    '{{ humanizeTimestamp $value }}, {{ toTime 86400 }}',
    '1970-01-15 06:56:07.5 +0000 UTC, 1970-01-02 00:00:00 +0000 UTC',
  ],
  ['{{ parseDuration "1h30m" }} {{ "2d" | parseDuration | humanizeDuration }}', '5400 2d 0h 0m 0s'],
  ['{{ $labels.app | toUpper }} {{ toLower "ÄB" }} {{ title "low disk" }}', 'SHOP äb Low Disk'],
  ['{{ match "^db-" $labels.instance }} {{ $labels.instance | reReplaceAll "^(.*?)\\\\..*" "<$1>" }}', 'true <db-1>'],
  ['{{ stripPort $labels.instance }} {{ stripPort "[::1]:80" }} {{ stripPort "::1" }}', 'db-1.eu.example.com ::1 ::1'],
  [
    '{{ stripDomain $labels.instance }} {{ stripDomain "10.0.0.1:80" }} {{ stripDomain "a.b" }}',
    'db-1:5432 10.0.0.1:80 a',
  ],
  [
    '{{ printf "%d|%5.1f|%q|%.1e|%-6s|" $value 0.25 "a" 1.25 "b" }}',
    '%!d(float64=1.2345675e+06)|  0.2|"a"|1.2e+00|b     |',
  ],
  [
    '{{ slice $labels.app 1 3 }} {{ html "<a&>" }} {{ urlquery "a b/" }} {{ (args 1 "x").arg1 }}',
    'ho &lt;a&amp;&gt; a+b%2F x',
  ],
];
