internal import MartletMetering
internal import MartletNodeSettings
internal import MartletSessions

extension NodeConfiguration {
    func meteringFront(_ services: ServiceMeter) -> FrontFactory {
        MeteringFront.factory(
            nodeName: name,
            usageIntervalNanoseconds: usageIntervalNanoseconds,
            services: services
        )
    }
}
