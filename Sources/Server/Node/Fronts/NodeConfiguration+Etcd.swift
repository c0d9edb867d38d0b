internal import MartletEtcdFront
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemEnvironment

extension NodeConfiguration {
    func etcdFront(_ diagnostics: DiagnosticsService) -> FrontFactory {
        var settings = frontSettings
        settings.tenantConnectionsMax = min(settings.tenantConnectionsMax, portConnections)
        settings.requestBudgetBytes = memory.etcdRequestBytes
        settings.responseBudgetBytes = memory.bufferBytes
        settings.pools = pools
        settings.reportCollector = { diagnostics.collect($0, for: $1, reply: $2) }
        settings.storeInspector = NodeStores.inspector(of: self)
        return EtcdFront.factory(settings)
    }
}
