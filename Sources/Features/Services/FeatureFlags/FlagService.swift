internal import MartletController
public import MartletNodeRuntime
public import MartletOperations

/// Feature flags: the flag sets under `/api/v1`, and their evaluation by OFREP.
public struct FlagService: APIRoutes {
    private let store: FlagStore
    private let metrics = FlagMetrics()

    public init(_ keyspaces: SystemKeyspaces) {
        store = FlagStore(views: keyspaces.cache(of: FlagView.self, in: .flags))
    }

    public func add(to table: inout RouteTable) {
        table.metered(as: .feature) { table in
            FlagReadRoutes(store: store, metrics: metrics).add(to: &table)
            FlagChangeRoutes(store: store, metrics: metrics).add(to: &table)
            OFREPRoutes(store: store, metrics: metrics).add(to: &table)
        }
    }

    public func writeMetrics(into page: inout Exposition) { metrics.write(into: &page) }
}
