// An application with OpenTelemetry's default exporter, which sends JSON. It logs each amount.
const {diag, DiagConsoleLogger, DiagLogLevel} = require('@opentelemetry/api')
const {MeterProvider, PeriodicExportingMetricReader} = require('@opentelemetry/sdk-metrics')
const {OTLPMetricExporter} = require('@opentelemetry/exporter-metrics-otlp-http')

async function main() {
  diag.setLogger(new DiagConsoleLogger(), DiagLogLevel.WARN)
  const reader = new PeriodicExportingMetricReader({exporter: new OTLPMetricExporter()})
  const provider = new MeterProvider({readers: [reader]})
  const meter = provider.getMeter('till')
  const takings = meter.createCounter('takings'), sale = meter.createHistogram('sale')
  const latest = meter.createGauge('latest')
  const amounts = [10, 9.5, 20, 4.25]
  for (const amount of amounts) {
    console.log(amount)
    takings.add(amount, {lane: 2})
    sale.record(amount)
    latest.record(amount)
    await (amount === amounts.at(-1) ? provider.shutdown() : provider.forceFlush())
    await new Promise((done) => setTimeout(done, 5))
  }
}

main()
