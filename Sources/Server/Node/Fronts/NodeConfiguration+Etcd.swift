internal import MartletDiagnostics
internal import MartletEtcdFront
internal import MartletNodeSettings
internal import MartletSessions

extension NodeConfiguration {
    func etcdFront(_ diagnostics: DiagnosticsService) -> FrontFactory {
        var settings = frontSettings
        settings.requestBudgetBytes = memory.etcdRequestBytes
        settings.responseBudgetBytes = memory.etcdResponseBytes
        settings.reportCollector = { diagnostics.collect($0, for: $1, reply: $2) }
        return EtcdFront.factory(settings)
    }
}
