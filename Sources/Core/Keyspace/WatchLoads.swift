/// A hub's loads, at most one for each purpose, and the lagging watches that wait for them.
struct WatchLoads: Sendable {
    enum Slot: Sendable {
        case idle
        case requested([WatchEvent])
        case running(number: UInt64)
        case finished(LoadedValues)

        var isIdle: Bool { if case .idle = self { true } else { false } }

        /// Returns the values of a finished load, and becomes idle.
        mutating func takeValues() -> LoadedValues? {
            guard case .finished(let values) = self else { return nil }
            self = .idle
            return values
        }

        fileprivate mutating func start(as number: UInt64) -> WatchLoad? {
            guard case .requested(let events) = self else { return nil }
            self = .running(number: number)
            return WatchLoad(number: number, events: events)
        }

        fileprivate mutating func finish(_ values: LoadedValues) -> Bool {
            guard case .running(values.number) = self else { return false }
            self = .finished(values)
            return true
        }
    }

    var live = Slot.idle
    var catchUp = Slot.idle
    var retention = Slot.idle

    /// The deliveries that `catchUp` completes.
    var deliveries: [(ticket: WatchTicket, found: WatchPass.Found)] = []

    /// The watches that wait for `catchUp` to become idle.
    var waiting: [WatchTicket] = []

    /// The watches that wait for a retry.
    var failed: [WatchTicket] = []

    /// Whether a load has finished since the last `collect`.
    var hasResults = false

    private var lastNumber: UInt64 = 0

    var isIdle: Bool { live.isIdle && catchUp.isIdle && retention.isIdle && failed.isEmpty }

    mutating func take() -> WatchLoad? {
        let number = lastNumber + 1
        guard
            var load = live.start(as: number) ?? catchUp.start(as: number)
                ?? retention.start(as: number)
        else { return nil }
        if case .running(number) = catchUp {
            load.pinned = deliveries.map(\.found).filter { $0.source != nil }
        }
        lastNumber = number
        return load
    }

    mutating func finish(_ values: LoadedValues) {
        if live.finish(values) || catchUp.finish(values) || retention.finish(values) {
            hasResults = true
        }
    }

    /// Makes the running loads stale, and returns all watches that waited.
    mutating func abandon() -> [WatchTicket] {
        let (tickets, number) = (waiting + deliveries.map(\.ticket) + failed, lastNumber)
        self = WatchLoads()
        lastNumber = number
        return tickets
    }
}
