internal import MartletFormats
internal import MartletModel

extension KeySlot {
    /// What a payload may expand to: as much as a reply, in more elements than one command may write.
    private var restoreLimits: RDBLimits {
        RDBLimits(bytes: store.replyBytesMax, elements: store.replyBytesMax / 64)
    }

    mutating func executeOnDump(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        guard command == .dump else {
            try restoreDump(request)
            return reply.ok()
        }
        noteRead()
        let payload: ByteSlice? = try contents()?.dump()
        try store.requireSmallReply(payload?.count ?? 0)
        reply.bulk(payload)
    }

    /// `IDLETIME` and `FREQ` are checked, and have no effect.
    private mutating func restoreDump(_ request: Request) throws(CommandError) {
        var (index, replaces, isAbsolute) = (4, false, false)
        var usage: Keyword?
        while index < request.count {
            switch request.keyword(index) {
            case "replace": replaces = true
            case "absttl": isAbsolute = true
            case let option where option == "idletime" || option == "freq":
                index += 1
                guard index < request.count, usage ?? option == option else { throw .syntax }
                usage = option
                let number: Int64 = try request.integer(index)
                guard number >= 0, number <= 255 || option != "freq" else {
                    let (name, bound) =
                        option == "freq" ? ("FREQ", " and <= 255") : ("IDLETIME", "")
                    throw CommandError("ERR Invalid \(name) value, must be >= 0\(bound)")
                }
            default: throw .syntax
            }
            index += 1
        }
        guard replaces || !exists else {
            throw CommandError("BUSYKEY Target key name already exists.")
        }
        let ttl: Int64 = try request.integer(2)
        guard ttl >= 0 else { throw CommandError("ERR Invalid TTL value, must be >= 0") }
        let (expiresAt, overflows) = ttl.addingReportingOverflow(ttl == 0 || isAbsolute ? 0 : now)
        guard !overflows else { throw .invalidExpiry(in: .restore) }
        let contents: KeyContents = try decode(dump: request[3])
        guard expiresAt == 0 || expiresAt > now else { return remove() }
        let size: RDBLimits = contents.footprint
        try store.spend(reading: size.elements, bytes: size.bytes)
        try replace(with: contents, expiresAt: expiresAt)
    }

    private func decode(dump payload: ByteSlice) throws(CommandError) -> KeyContents {
        let contents: KeyContents?
        do throws(RDBError) {
            contents = try KeyContents(dump: payload, limits: restoreLimits)
        } catch {
            guard case .unsupported = error else { throw CommandError("ERR Bad data format") }
            throw CommandError("ERR Bad data format: \(error)")
        }
        guard let contents else {
            throw CommandError("ERR DUMP payload version or checksum are wrong")
        }
        return contents
    }
}
