import MartletMetering
import MartletNodeSettings
import MartletSessions

extension NodeConfiguration {
    var meteringFront: FrontFactory {
        MeteringFront.factory(nodeName: name, usageIntervalNanoseconds: usageIntervalNanoseconds)
    }
}
