internal import Dispatch
internal import MartletCPosix
internal import MartletHost
internal import MartletNodeSettings
internal import NIOCore
internal import NIOPosix

extension NodeConfiguration {
    /// Replaces the members with the targets of the `--discovery-srv` records, if that is set.
    ///
    /// Unlike in etcd, a target that does not resolve yet is kept, so that all founders get the same list.
    func discovered() async throws(CLIError) -> NodeConfiguration {
        guard let name = discovery?.recordName, let address = peerAdvertised ?? peer else {
            return self
        }
        let answer = await SRVAnswer.lookUp(name)
        guard answer.failure == nil, !answer.targets.isEmpty else {
            throw CLIError(
                failure: "cannot discover members from \(name)",
                cause: answer.failure ?? "it has no SRV records",
                fix: "publish one SRV record for each member, or use --initial-cluster"
            )
        }
        var own = answer.targets.filter { $0 == address }
        if own.isEmpty {
            let resolved = await Self.resolve(address)
            for target in answer.targets where target.port == address.port {
                if await !Self.resolve(target).isDisjoint(with: resolved) { own.append(target) }
            }
        }
        guard own.count == 1 else {
            throw CLIError(
                failure: "\(own.count) SRV records of \(name) resolve to this node's \(address)",
                cause: "exactly one must; they name "
                    + answer.targets.map(\.description).joined(separator: ", "),
                fix: "correct --initial-advertise-peer-urls or the records"
            )
        }
        var configuration = self
        configuration.adopt(discovered: answer.targets, own: own[0])
        return configuration
    }

    private static func resolve(_ address: Address) async -> Set<SocketAddress> {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let lookup = HostLookup(host: address.host, port: address.port, on: loop)
        return Set((try? await lookup.addresses.get()) ?? [])
    }
}

/// The distinct targets of a name's SRV records, in lower case.
private struct SRVAnswer: Sendable {
    var targets: [Address] = []
    var failure: String?

    private static let textBytesMax = 64 << 10

    static func lookUp(_ name: String) async -> SRVAnswer {
        await withCheckedContinuation { continuation in
            DispatchQueue(label: "martlet.srv").async {
                continuation.resume(returning: query(name))
            }
        }
    }

    private static func query(_ name: String) -> SRVAnswer {
        var answer = SRVAnswer()
        var lines = [CChar](repeating: 0, count: textBytesMax)
        if let failure = martlet_lookup_srv(name, &lines, Int32(textBytesMax)) {
            return SRVAnswer(failure: String(cString: failure))
        }
        let bytes = lines.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
        for line in bytes.split(separator: UInt8(ascii: "\n")) {
            answer.add(String(decoding: line, as: UTF8.self))
        }
        return answer
    }

    private mutating func add(_ text: String) {
        if let target = Address(text.lowercased()) {
            if !targets.contains(target) { targets.append(target) }
        } else {
            failure = "'\(text)' is not an address"
        }
    }
}
