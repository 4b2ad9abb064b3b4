// OpenTelemetry's SDK and InfluxData's libraries write to the database "home"; prints what they
// are told, as JSON. Arguments: the URL, and an administrator's token.
const {diag, DiagLogLevel, ValueType} = require('@opentelemetry/api')
const sdk = require('@opentelemetry/sdk-metrics')
const proto = require('@opentelemetry/exporter-metrics-otlp-proto')
const json = require('@opentelemetry/exporter-metrics-otlp-http')
const {resourceFromAttributes} = require('@opentelemetry/resources')
const {InfluxDB, setLogger} = require('@influxdata/influxdb-client')
const {BucketsAPI, ReadyAPI} = require('@influxdata/influxdb-client-apis')
const third = require('@influxdata/influxdb3-client')

const [url, admin] = process.argv.slice(2)
const told = {}
const silent = {error() {}, warn() {}}
setLogger(silent)
third.setLogger(silent)

async function measure(name, Exporter, options, record) {
  const note = (...words) => { told[name] += words.join(' ') }
  told[name] = ''
  diag.disable()
  diag.setLogger({error: note, warn: note}, DiagLogLevel.WARN)
  const exporter = new Exporter({
    url: url + '/v1/metrics', ...options,
    headers: {'X-Tsm-Database': 'home', Authorization: 'Bearer sensors:secret'}})
  const type = sdk.AggregationType.EXPONENTIAL_HISTOGRAM
  const provider = new sdk.MeterProvider({
    resource: resourceFromAttributes({'service.name': 'shop', args: ['a b', 'c']}),
    views: [{instrumentName: 'spread', aggregation: {type}}],
    readers: [new sdk.PeriodicExportingMetricReader({exporter})]})
  await record(provider.getMeter('till', '1.2'), provider)
  await provider.shutdown()
}

async function main() {
  await measure('kinds', proto.OTLPMetricExporter, {compression: 'gzip'}, (meter) => {
    meter.createCounter('sold', {valueType: ValueType.INT}).add(3, {paid: true, lane: 2})
    meter.createUpDownCounter('queue').add(-1.5)
    meter.createGauge('heat').record(20.5)
    const wait = meter.createHistogram('wait', {advice: {explicitBucketBoundaries: [0.5, 10]}})
    for (const seconds of [0.25, 1, 2, 20]) wait.record(seconds)
  })
  await measure('exponential', proto.OTLPMetricExporter, {}, (meter) => {
    meter.createHistogram('spread').record(1)
    meter.createGauge('beside').record(1)
  })
  const delta = {temporalityPreference: json.AggregationTemporalityPreference.DELTA}
  await measure('delta', proto.OTLPMetricExporter, delta, async (meter, provider) => {
    const visits = meter.createCounter('visits')
    visits.add(5)
    await provider.forceFlush()
    visits.add(2)
  })
  await measure('json', json.OTLPMetricExporter, {}, (meter) => {
    meter.createHistogram('spread').record(1)
  })

  const second = new InfluxDB({url, token: admin})
  told.ready = (await new ReadyAPI(second).getReady()).status
  const retentionRules = [{type: 'expire', everySeconds: 86400}]
  const body = {orgID: 'any', name: 'plain', retentionRules}
  told.bucket = (await new BucketsAPI(second).postBuckets({body})).name
  const writer = second.getWriteApi('any', 'plain')
  writer.writeRecord('m v=1')
  await writer.close()

  const token = 'sensors:secret'
  const client = new third.InfluxDBClient({host: url, token, authScheme: 'Bearer'})
  const refusal = (e) => e.lineErrors?.map((l) => [l.lineNumber, l.originalLine]) ?? e.message
  const write = (lines, options) => client
    .write(lines, 'home', undefined, {useV2Api: false, ...options}).then(() => 'written', refusal)
  told.usual = await write('three v=1 1', {precision: 's', noSync: true, gzipThreshold: 0})
  told.partial = await write('three v=2 2000\nwrong', {precision: 'ms'})
  told.whole = await write('three v=3 3\nwrong', {precision: 's', acceptPartial: false})
  told.conflict = await write('three v="4" 4\nthree v=5 5', {precision: 's'})
  await client.close()
  console.log(JSON.stringify(told))
}

main()
