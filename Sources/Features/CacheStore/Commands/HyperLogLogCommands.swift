internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func addToHyperLogLog(
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        var sketch = try hyperLogLog() ?? HyperLogLog()
        store.charge(reading: request.count)
        let registers = (2..<request.count).map { HyperLogLog.register(for: request[$0]) }
        let isChanged = try sketch.raise(registers) || !exists
        if isChanged { try save(sketch) } else { noteUse() }
        reply.flag(isChanged)
    }

    fileprivate func hyperLogLog() throws(CommandError) -> HyperLogLog? {
        guard let string = try string() else { return nil }
        let sketch = try HyperLogLog(string)
        try store.spend(bytes: (sketch.isDense ? 1 : 32) * string.count)
        return sketch
    }

    /// Has a read store its result, but not in a pinned store, which is full or has backed keys.
    fileprivate mutating func cache(count: Int) {
        guard !store.isPinned, var sketch = try? string().map(HyperLogLog.init) else { return }
        sketch.cache(count: count)
        set(ByteSlice(sketch.bytes), expiresAt: expiresAt)
    }

    fileprivate mutating func save(_ sketch: HyperLogLog) throws(CommandError) {
        try requireRoom(forString: sketch.bytes.count)
        store.generatedBytes &+= max(0, sketch.bytes.count - (try string()?.count ?? 0))
        set(ByteSlice(sketch.bytes), expiresAt: expiresAt)
    }
}

extension CompoundCommand {
    /// Executes `PFCOUNT` or `PFMERGE`.
    func combineHyperLogLogs(_ reply: inout RESPWriter) throws(CommandError) {
        var union = [UInt8](repeating: 0, count: HyperLogLog.registerCount)
        var isDense = false
        try store.spend(bytes: 4 * union.count)
        for index in keys {
            let sketch = try withKey(index) { slot throws(CommandError) in
                slot.noteRead()
                return try slot.hyperLogLog()
            }
            guard let sketch else { continue }
            if command == .pfcount, keys.count == 1, let count = sketch.cachedCount {
                return reply.integer(count)
            }
            if sketch.isDense { try store.spend(bytes: 8 * union.count) }
            try sketch.forEachRegister { union[$0.index] = max(union[$0.index], $0.value) }
            isDense = isDense || sketch.isDense
        }
        guard command == .pfmerge else {
            let count = HyperLogLog.estimate(union)
            if keys.count == 1 { try withKey(1) { $0.cache(count: count) } }
            return reply.integer(count)
        }
        var merged = HyperLogLog()
        let registers = union.indices.filter { union[$0] > 0 }.map { ($0, union[$0]) }
        try store.spend(bytes: 64 * registers.count)
        _ = try merged.raise(registers, makingDense: isDense)
        try withKey(1) { slot throws(CommandError) in try slot.save(merged) }
        reply.ok()
    }
}
