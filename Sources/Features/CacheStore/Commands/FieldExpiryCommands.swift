internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func executeOnFieldExpiry(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        reclaimFields()
        switch command {
        case .hexpire, .hpexpire, .hexpireat, .hpexpireat:
            try expireFields(command, request, &reply)
        case .hpersist:
            let times = try expiries(of: request.fields(countedAt: 3))
            reply.array(times.count)
            var changed: Set<ByteSlice> = []
            for (name, time) in times {
                reply.integer(time.map { $0 != 0 && changed.insert(name).inserted ? 1 : -1 } ?? -2)
            }
            try setExpiry(of: times.map(\.name).filter(changed.contains), to: nil)
        case .hgetdel: try getFields(request.fields(countedAt: 3), expiringAt: now, &reply)
        case .hgetex:
            let options = try FieldOptions(request, of: command)
            _ = try fields()
            let time = try expiry(in: options, request, command)
            guard time == nil, !options.has("persist") else {
                return try getFields(options.arguments, expiringAt: time, &reply)
            }
            reply.values(try values(of: options.arguments))
        case .hsetex: reply.flag(try setFields(FieldOptions(request, of: command), request))
        default:
            guard try request.integer(3) == request.count - 4 else { throw .syntax }
            noteRead()
            let times = try expiries(of: request.fields(countedAt: 3))
            reply.array(times.count)
            for (_, time) in times {
                reply.integer(
                    timeToLive(
                        until: time,
                        isSeconds: command == .httl || command == .hexpiretime,
                        isRelative: command == .httl || command == .hpttl
                    )
                )
            }
        }
    }

    /// Zero for a field that does not expire, and nil for an absent one.
    private func expiries(
        of names: [ByteSlice]
    ) throws(CommandError) -> [(name: ByteSlice, time: Int64?)] {
        let table = try fields()
        store.charge(reading: 2 * names.count)
        return names.map {
            (
                $0,
                table?.contains($0) == true ? (table as? ExpiringFields)?.expiry(of: $0) ?? 0 : nil
            )
        }
    }

    /// Takes fields that are present; a time that has passed removes them, and nil removes their expiry.
    private mutating func setExpiry(of names: [ByteSlice], to time: Int64?) throws(CommandError) {
        guard !names.isEmpty else { return }
        store.charge(changing: 2 * names.count)
        if let time, time <= now {
            try removeElements(names[...], of: .hash)
        } else if let hash = try container(of: .hash), time != nil || hash.hasFieldExpiries {
            changeElements(of: hash, addingExpiries: true) { table in
                for name in names { (table as? ExpiringFields)?.setExpiry(of: name, to: time ?? 0) }
            }
        }
    }

    private mutating func expireFields(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let end = (3..<request.count - 1).first { request.keyword($0) == "fields" }
        guard let end else { throw .fieldCount }
        let conditions = try ExpiryConditions(request, at: 3..<end)
        let names = try request.fields(countedAt: end + 1)
        let time = try fieldExpiry(
            request.integer(2),
            isSeconds: command == .hexpire || command == .hexpireat,
            isRelative: command == .hexpire || command == .hpexpire,
            command
        )
        let times = try expiries(of: names)
        var (accepted, changed) = ([ByteSlice](), Set<ByteSlice>())
        reply.array(names.count)
        for (name, former) in times {
            guard let former = changed.contains(name) ? (time > now ? time : nil) : former else {
                reply.integer(-2)
                continue
            }
            let isAllowed = conditions.allow(time, replacing: former)
            if isAllowed, changed.insert(name).inserted { accepted.append(name) }
            reply.integer(isAllowed ? (time > now ? 1 : 2) : 0)
        }
        try setExpiry(of: accepted, to: time)
    }

    private mutating func getFields(
        _ names: [ByteSlice],
        expiringAt time: Int64?,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        var values = try values(of: names)
        if let time, time <= now {
            var removed: Set<ByteSlice> = []
            for index in names.indices where !removed.insert(names[index]).inserted {
                values[index] = nil
            }
        }
        let changed = try expiries(of: names).filter { $0.time != nil && $0.time != time ?? 0 }
        try setExpiry(of: changed.map(\.name), to: time)
        reply.values(values)
    }

    /// Executes `HSETEX`, which sets all fields or none.
    private mutating func setFields(
        _ options: FieldOptions,
        _ request: Request
    ) throws(CommandError) -> Bool {
        let (table, words) = (try fields(), options.arguments)
        guard !options.has(table == nil ? "xx" : "nx") else { return false }
        let time = try expiry(in: options, request, .hsetex)
        let pairs = stride(from: 0, to: words.count, by: 2).map {
            (name: words[$0], value: words[$0 + 1])
        }
        let present = pairs.map(\.name).filter { table?.contains($0) == true }
        if options.has("fnx"), !present.isEmpty { return false }
        if options.has("fxx"), present.count < pairs.count { return false }
        if let time, time <= now {
            try setExpiry(of: present, to: time)
        } else {
            try setFields(pairs, expiringAt: options.has("keepttl") ? nil : time ?? 0)
        }
        return true
    }

    private func expiry(
        in options: FieldOptions,
        _ request: Request,
        _ command: Command
    ) throws(CommandError) -> Int64? {
        guard let index = options.timeIndex else { return nil }
        return try fieldExpiry(
            request.integer(index),
            isSeconds: options.has("ex") || options.has("exat"),
            isRelative: options.has("ex") || options.has("px"),
            command
        )
    }

    /// It is never zero, which would mean no expiry.
    private func fieldExpiry(
        _ amount: Int64,
        isSeconds: Bool,
        isRelative: Bool,
        _ command: Command
    ) throws(CommandError) -> Int64 {
        guard amount >= 0 else { throw .invalidExpiry(in: command) }
        let time = try absoluteTime(amount, isSeconds: isSeconds, isRelative: isRelative, command)
        return time == 0 ? -1 : time
    }
}

/// The options of `HGETEX` and `HSETEX`.
private struct FieldOptions {
    private static let units: [Keyword] = ["ex", "px", "exat", "pxat"]

    private var given: [Keyword] = []
    private(set) var timeIndex: Int?

    /// The names of the fields, for `HSETEX` each with its value.
    let arguments: [ByteSlice]

    init(_ request: Request, of command: Command) throws(CommandError) {
        let end = (2..<request.count - 1).first { request.keyword($0) == "fields" }
        guard let end else { throw .fieldCount }
        // The options of each list exclude each other.
        let lists: [[Keyword]] =
            command == .hgetex
            ? [Self.units + ["persist"]]
            : [Self.units + ["keepttl"], ["nx", "xx"], ["fnx", "fxx"]]
        var index = 2
        while index < end {
            let option = request.keyword(index)
            guard let list = lists.first(where: { $0.contains(option) }),
                !given.contains(where: { $0 != option && list.contains($0) })
            else { throw .syntax }
            if !given.contains(option) { given.append(option) }
            if Self.units.contains(option) {
                index += 1
                guard index < end else { throw .syntax }
                timeIndex = index
            }
            index += 1
        }
        arguments = try request.fields(countedAt: end + 1, width: command == .hsetex ? 2 : 1)
    }

    func has(_ option: Keyword) -> Bool { given.contains(option) }
}

extension Request {
    fileprivate func fields(
        countedAt index: Int,
        width: Int = 1
    ) throws(CommandError) -> [ByteSlice] {
        let (number, rest) = (try integer(index), count - index - 1)
        guard number > 0, rest.isMultiple(of: width), number == rest / width else {
            throw .fieldCount
        }
        return (index + 1..<count).map { self[$0] }
    }
}

extension CommandError {
    fileprivate static let fieldCount = CommandError(
        "ERR numfields should be greater than 0 and match the provided number of fields"
    )
}
