import EtcdFront
import NodeSettings
import Sessions

extension NodeConfiguration {
    var etcdFront: FrontFactory {
        var settings = frontSettings
        settings.requestBudgetBytes = memory.etcdRequestBytes
        settings.responseBudgetBytes = memory.etcdResponseBytes
        return EtcdFront.factory(settings)
    }
}
