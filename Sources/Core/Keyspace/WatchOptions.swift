internal import MartletModel

/// A watch's event filters and `prev_kv` flag.
struct WatchOptions: OptionSet, Sendable, Hashable {
    let rawValue: UInt8

    static let noPut = WatchOptions(rawValue: 1)
    static let noDelete = WatchOptions(rawValue: 2)
    static let previousValues = WatchOptions(rawValue: 4)

    init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Reads a request's options, ignoring unknown filters as etcd does.
    init(_ request: WatchCreateRequest) {
        var options: WatchOptions = request.prevKv ? .previousValues : []
        for filter in request.filters {
            switch filter {
            case .noPut: options.insert(.noPut)
            case .noDelete: options.insert(.noDelete)
            case .unrecognized: break
            }
        }
        self = options
    }

    func lets(_ type: Event.EventType) -> Bool {
        switch type {
        case .put: !contains(.noPut)
        case .delete: !contains(.noDelete)
        case .unrecognized: true
        }
    }
}
