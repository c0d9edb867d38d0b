internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletNodeRuntime

/// Publishes one client's messages, and tells it about its tenant's subscriptions on all nodes.
struct PubSubCommands {
    let access: SessionAccess
    let front: CacheFront

    private var audience: Audience { front.node.audience }

    /// Takes the words of an authorized `PUBLISH` or `SPUBLISH`, and returns their channel.
    @discardableResult
    func publish(_ words: [ByteSlice]) -> Audience.Topic {
        let channel = Audience.Topic(
            publishedBy: Command(Request([words[0]])),
            words[1].compacted,
            of: access.identity.tenant
        )
        let frame = BusFrame(.publish, channel, message: words[2].compacted)
        let byteCount = 256 + words[1].count + words[2].count
        let lease = BudgetLease(byteCount, of: front.node.messageBacklog, for: access.holder)
        front.router.send(to: .home) { $0.bus?.publish(frame, holding: lease) }
        return channel
    }

    /// Executes `PUBSUB`, which shows only the channels that the client may read or write.
    func describe(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        let (tenant, word) = (access.identity.tenant, request[1].text.lowercased())
        let kind: Audience.Topic.Kind = word.hasPrefix("shard") ? .shard : .channel
        func isVisible(_ name: ByteSlice) -> Bool {
            !access.permitted(on: name, under: nil).isEmpty
        }
        switch (word, request.count) {
        case ("numpat", 2): reply.integer(audience.names(of: .pattern, in: tenant).count)
        case ("channels", 2...3), ("shardchannels", 2...3):
            let glob = Glob(request.count == 3 ? try ScanOptions.pattern(request[2]) : "*")
            let names = audience.names(of: kind, in: tenant)
            reply.bulks(names.filter { glob.matches($0) && isVisible($0) })
        case ("numsub", _), ("shardnumsub", _):
            reply.array(2 * (request.count - 2))
            for name in request.arguments.dropFirst(2) {
                let counts = audience.counts(of: Audience.Topic(kind, name, of: tenant))
                reply.bulk(name)
                reply.integer(isVisible(name) ? counts.values.reduce(0, +) : 0)
            }
        default:
            try reply.help(request, served: "CHANNELS NUMSUB NUMPAT SHARDCHANNELS SHARDNUMSUB")
        }
    }
}

extension Command {
    /// Whether the command waits until the node knows the others' subscriptions, and reaches a majority.
    var needsAudience: Bool {
        self == .cluster
            || isPubSub && ![.unsubscribe, .punsubscribe, .sunsubscribe].contains(self)
    }

    /// Whether a subscribed connection may send the command in RESP2.
    var isForSubscribers: Bool {
        [.ping, .quit, .reset].contains(self) || isPubSub && !publishes && self != .pubsub
    }
}

extension CommandError {
    static func whileSubscribed(_ command: Command, _ request: Request) -> CommandError {
        let hasSubcommand = [.pubsub, .client, .config, .script].contains(command)
        let name = command.name + (hasSubcommand ? "|" + request.excerpt(1).lowercased() : "")
        return CommandError(
            "ERR Can't execute '\(name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "
                + "/ RESET are allowed in this context"
        )
    }
}
