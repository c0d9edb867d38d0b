internal import MartletMetering
internal import MartletNodeSettings
internal import MartletSessions

extension NodeConfiguration {
    var meteringFront: FrontFactory {
        MeteringFront.factory(nodeName: name, usageIntervalNanoseconds: usageIntervalNanoseconds)
    }
}
