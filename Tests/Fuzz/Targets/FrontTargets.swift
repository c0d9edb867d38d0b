import MartletEnvironment
import MartletEtcdWire
import MartletModel
import MartletNode
import MartletNodeRuntime
import NIOCore
import NIOEmbedded

@testable import MartletEtcdFront

/// HTTP/1.1 as probes and the JSON gateway get it, and the keys of the recipes.
extension FuzzTarget {
    static let frontTargets: [FuzzTarget] = [
        FuzzTarget("http1", samples: { http1Samples }, http1),
        FuzzTarget("recipe-keys", samples: { [ByteSlice("election").prefixed(7)] }, recipeKeys),
    ]

    private static let http1Samples: [ByteSlice] = [
        "GET /health?serializable=true&exclude=NOSPACE HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET /readyz/data_corruption?verbose HTTP/1.0\n\nGET /metrics HTTP/1.1\nconnection: close\n\n",
        "POST /v3/kv/range HTTP/1.1\r\nHost: h\r\nContent-Length: 14\r\nExpect: 100-continue\r\n\r\n{\"key\":\"YQ==\"}",
        "POST /v3/kv/put HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n{\"a\r\n4;x=y\r\n\":1}\r\n0\r\nt: u\r\n\r\n",
    ]

    /// Longer inputs are not also sent byte by byte.
    private static let piecesBytesMax = 1_024

    /// The target runs the etcd port's pipeline on a node, so it has no bound on decoding memory.
    private static func http1(_ input: ByteSlice, _ run: FuzzRun) {
        let whole = statuses(for: [input.array], run)
        guard input.count <= piecesBytesMax else { return }
        let pieces = statuses(for: input.array.map { [$0] }, run)
        run.expect(whole == pieces, "fragments changed the statuses from \(whole) to \(pieces)")
    }

    /// Sends the pieces to a new node, and returns the final status lines of its responses.
    private static func statuses(for pieces: [[UInt8]], _ run: FuzzRun) -> [String] {
        let id = NodeID(1)
        let node = InMemoryNode(
            .inMemory(id, of: [id]),
            random: ConstantRandom(),
            fronts: [EtcdFront.factory(EtcdFrontSettings())]
        )
        node.advance(milliseconds: 100)
        let front = node.front(EtcdFront.self)
        let channel = EmbeddedChannel(handler: EtcdPortHandler(front))
        for piece in pieces { channel.pipeline.fireChannelRead(ByteBuffer(bytes: piece)) }
        channel.pipeline.fireChannelReadComplete()
        repeat { node.settle() } while node.workers.runNext()
        var lines: [String] = []
        while let buffer = try? channel.readOutbound(as: ByteBuffer.self) {
            let start = String(decoding: buffer.readableBytesView.prefix(12), as: UTF8.self)
            if start.hasPrefix("HTTP/1.1 "), start != "HTTP/1.1 100" { lines.append(start) }
        }
        _ = try? channel.finish(acceptAlreadyClosed: true)
        run.expect(front.connectionCount == 0, "the connection outlived its channel")
        run.expect(front.connections.requestBytes == 0, "request bytes stayed in the budget")
        return lines
    }

    private final class ConstantRandom: RandomSource {
        func next() -> UInt64 { 1 << 63 }
    }

    private static func recipeKeys(_ input: ByteSlice, _ run: FuzzRun) {
        var choices = Choices(input)
        let lease = Int64(choices.byte()) - 1
        let name = choices.rest()
        let prefix = RecipeKeys.prefix(of: name)
        let key = RecipeKeys.key(of: name, lease: lease)
        let end = RecipeKeys.end(of: prefix)
        run.expect(prefix < key && key < end, "\(key) is not between \(prefix) and \(end)")
        run.expect(end.count == prefix.count, "\(end) is no end of \(prefix)")
    }
}
