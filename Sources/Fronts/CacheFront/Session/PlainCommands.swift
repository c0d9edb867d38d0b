internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel

/// Executes consecutive *plain* commands of a pipeline: valid ones on a volatile string that is served here.
///
/// The lease and the rules are checked once for each hold of a stripe's lock. It stops before
/// any other request, which the `Interpreter` then executes or rejects.
struct PlainCommands {
    /// Other shards may be waiting for the lock.
    private static let countMax = 32

    let routing: Routing
    let tenant: TenantID
    let database: UInt8
    let now: Moment

    /// Nil for a caller that no ACL restricts.
    let access: SessionAccess?

    /// Passes each command to `count` with the size of its request.
    func execute(
        from parser: inout RequestParser,
        on store: Store,
        under lock: StripedLock,
        into output: inout RESPWriter,
        count: (Command, Int) -> Void
    ) {
        let formerWork = store.workBytes
        var (next, remaining) = (parse(&parser), Self.countMax)
        while let partition = next?.key.partition {
            let stripe = store.stripe(of: partition)
            let isOtherStripeNext = lock.withStripes(1 << stripe, of: store) { state in
                guard state.serves(by: routing, at: now) else { return false }
                while let partition = next?.key.partition {
                    guard store.stripe(of: partition) == stripe else { return true }
                    guard output.count < Limits.outputBytes,
                        !store.isFull || next?.command.signature.access == .read
                    else { return false }
                    // The key must be gone before the parser can reuse its buffer.
                    if let (command, key) = next.take() {
                        count(command, parser.request.byteCount)
                        store.execute(
                            command,
                            parser.request,
                            on: key,
                            of: tenant,
                            now: now.milliseconds,
                            reply: &output
                        )
                    }
                    parser.consume()
                    remaining -= 1
                    if remaining > 0, store.workBytes == formerWork, !store.owesEviction {
                        next = parse(&parser)
                    }
                }
                return false
            }
            guard isOtherStripeNext else { return }
        }
    }

    /// Nil unless the next request is complete and plain; the parser reports an error again later.
    private func parse(_ parser: inout RequestParser) -> (command: Command, key: CacheKey)? {
        guard (try? parser.parse()) == true, let command = Command(parser.request),
            case let signature = command.signature, signature.target == .key,
            signature.accepts(argumentCount: parser.request.count), !command.isInternal,
            !command.isOnCollection
        else { return nil }
        let key = CacheKey(parser.request[1], database: database)
        guard routing.rules.isVolatile(key),
            access?.allowsAnyCommand(command.access(for: parser.request), on: key.bytes, under: nil)
                != false
        else { return nil }
        return (command, key)
    }
}
