internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings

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
