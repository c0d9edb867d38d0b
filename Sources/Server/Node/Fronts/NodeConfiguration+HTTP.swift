internal import MartletAdminAPI
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletServices

extension NodeConfiguration {
    func httpFront(
        _ runtime: NodeRuntime,
        _ services: NodeServices,
        backups: BackupJobs,
        log: Log
    ) -> HTTPFront {
        HTTPFront(
            probes: HomeShardProbes(runtime: runtime, initialAdmin: services.initialAdmin),
            services: httpServices(services, backups: backups),
            limits: httpLimits,
            memory: connectionBudget(),
            logger: log.logger
        )
    }

    /// What the HTTP ports serve besides health checks and metrics.
    func httpServices(_ services: NodeServices, backups: BackupJobs?) -> [any HTTPService] {
        guard adminAPI.mode != .off, !listeners(of: .http).isEmpty else { return [] }
        let options = AdminService.Options(nodeName: name, version: Version.number)
        return [
            AdminService(
                services.authenticator,
                options,
                largeWork: services.largeWork,
                backups: backups,
                schemas: services.schemas,
                services: services.routes
            ),
            WebConsole(),
        ]
    }
}
