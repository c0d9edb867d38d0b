// The work on elements, in the unit of `workBytes`: the time that copying a byte takes.
extension Store {
    private static let bytesPerRead = 256
    private static let bytesPerChange = 1_024

    /// A command may do this much even after its transaction has used up its work.
    private static let freeWorkBytes = 4_096

    /// Records work that the size of the request bounds.
    func charge(reading: Int = 0, changing: Int = 0, bytes: Int = 0) {
        workBytes &+= Self.cost(reading, changing, bytes)
    }

    /// Records work that depends on the stored data, or throws; a command calls it before it changes anything.
    func spend(reading: Int = 0, changing: Int = 0, bytes: Int = 0) throws(CommandError) {
        // The unit will be undone, so the rest of a long loop would be wasted.
        guard rows?.failure == nil else { throw .tooMuchWork }
        let total = workBytes &+ Self.cost(reading, changing, bytes)
        guard
            total &- (unitStartWork ?? commandStartWork) <= Batch.workBytesMax
                || total &- commandStartWork <= Self.freeWorkBytes
        else {
            throw CommandError(
                "ERR not executed: too much work for one command or transaction; use fewer elements at a time"
            )
        }
        workBytes = total
    }

    func requireSmallReply(_ byteCount: Int) throws(CommandError) {
        if byteCount > replyBytesMax { throw .replyTooLarge }
    }

    /// Bounds what a command holds besides its reply by the same size; `what` names it in the error.
    func requireSmallCopy(_ byteCount: Int, of what: String) throws(CommandError) {
        guard byteCount > replyBytesMax else { return }
        throw CommandError(
            "ERR not executed: \(what) would take more than \(replyBytesMax) bytes; use less at a time"
        )
    }

    func requireSmallReply<Element>(
        of elements: some Sequence<Element>,
        size: (Element) -> Int
    ) throws(CommandError) {
        // Each element has a header, and perhaps a score.
        try requireSmallReply(elements.reduce(0) { $0 + size($1) + 32 })
    }

    private static func cost(_ reading: Int, _ changing: Int, _ bytes: Int) -> Int {
        // A client can ask for any count.
        min(reading, Batch.workBytesMax) * bytesPerRead + min(changing, Batch.workBytesMax)
            * bytesPerChange + bytes
    }
}
