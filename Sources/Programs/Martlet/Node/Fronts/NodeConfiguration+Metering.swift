import Metering
import NodeSettings
import Sessions

extension NodeConfiguration {
    var meteringFront: FrontFactory {
        MeteringFront.factory(nodeName: name, usageIntervalNanoseconds: usageIntervalNanoseconds)
    }
}
