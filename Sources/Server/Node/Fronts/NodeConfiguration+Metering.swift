internal import MartletMetering
internal import MartletNodeSettings
internal import MartletSessions
internal import MartletTelemetry

extension NodeConfiguration {
    func meteringFront(_ services: ServiceMeter, log: Log) -> FrontFactory {
        MeteringFront.factory(
            nodeName: name,
            usageIntervalNanoseconds: usageIntervalNanoseconds,
            services: services,
            log: log
        )
    }
}
