internal import DequeModule
internal import MartletFormats
internal import MartletModel
public import MartletNodeRuntime
internal import Synchronization

/// The recent records of a node's log, in memory; it can be used from any thread.
///
/// Each message has a bounded list of its own, so a flood of one kind, such as the elections of thousands
/// of partitions, pushes out no other. The control group and the default keyspace have separate lists too.
public final class EventTimeline: Sendable {
    private struct Kind: Hashable {
        var message = ""
        var reservedGroup: UInt64?
    }

    private struct Entry {
        let sequence: UInt64
        let timeMilliseconds: Int64
        let record: LogRecord
    }

    private struct State {
        var lists: [Kind: Deque<Entry>] = [:]
        var count: UInt64 = 0
    }

    private let state = Mutex(State())

    public init() {}

    /// Remembers a record, unless it is a debug message.
    public func add(_ record: LogRecord, atMilliseconds time: Int64) {
        guard record.level > .debug else { return }
        var record = record
        for index in record.fields.indices {
            guard case .text(let text) = record.fields[index].value,
                text.utf8.count > DiagnosticsLimits.eventFieldCharactersMax
            else { continue }
            let clipped = text.unicodeScalars.prefix(DiagnosticsLimits.eventFieldCharactersMax)
            record.fields[index].value = .text(String(String.UnicodeScalarView(clipped)))
        }
        let reserved = record.group.flatMap { $0 <= .defaultKeyspace ? $0.number : nil }
        let own = Kind(message: record.message, reservedGroup: reserved)
        state.withLock { state in
            let hasList =
                state.lists.count < DiagnosticsLimits.eventKindsMax || state.lists[own] != nil
            let kind = hasList ? own : Kind()
            state.count += 1
            let entry = Entry(sequence: state.count, timeMilliseconds: time, record: record)
            if state.lists[kind]?.count == DiagnosticsLimits.eventsPerKind {
                state.lists[kind]?.removeFirst()
            }
            state.lists[kind, default: []].append(entry)
        }
    }

    /// The events in the order in which they happened, with the names of their groups and peers added.
    func report(node: String, names: ClusterNames) -> EventsReport {
        let (lists, count) = state.withLock { ($0.lists, $0.count) }
        let items = lists.values.joined().sorted { $0.sequence < $1.sequence }.map { entry in
            ClusterEvent(
                timeMs: entry.timeMilliseconds,
                node: node,
                level: entry.record.level.rawValue,
                message: entry.record.message,
                fields: Self.fields(of: entry.record, names)
            )
        }
        return EventsReport(items: items, dropped: count - UInt64(items.count))
    }

    private static func fields(of record: LogRecord, _ names: ClusterNames) -> [String: String] {
        var fields: [String: String] = [:]
        for field in record.fields {
            switch field.value {
            case .text(let text): fields[field.name] = text
            case .number(let number): fields[field.name] = String(number)
            }
        }
        if let group = record.group { fields["group_name"] = names[group] }
        for role in ["peer", "leader"] {
            guard let id = fields[role].flatMap({ UInt64($0, radix: 16) }) else { continue }
            fields["\(role)_name"] = names.registeredName(of: NodeID(id))
        }
        return fields
    }
}

extension LogRecord {
    fileprivate var group: GroupID? {
        guard case .number(let number)? = fields.first(where: { $0.name == "group" })?.value else {
            return nil
        }
        return GroupID(number)
    }
}
